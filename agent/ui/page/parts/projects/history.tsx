import type { VNode } from 'preact'
import { visible } from '../../../../../runtime/visible-text.ts'
import type { ProjectDetail } from '../../../../features/projects/contract/answers.ts'
import { rollBackTo } from '../../questions/projects.tsx'
import { Action } from '../dialog.tsx'
import { Section, Table } from '../layout.tsx'
import { Time } from '../text.tsx'

/** The versions of a project, and who made each. One that has failed is not offered as a way back. */
export function History({ project }: { readonly project: ProjectDetail }): VNode {
  const { summary, history, outcomes, rollout } = project
  return (
    <Section title="Versions">
      <Table kind="named" columns={['Version', 'Details', 'Action']} rows={history.toReversed()}>
        {({ number, at, by, cause, isCurrent, hasFailed }) => (
          <tr key={number}>
            <th scope="row">
              {number}
              {isCurrent && ', current'}
              {hasFailed && ', failed'}
            </th>
            <td>
              <Time at={at} /> {cause}, by <bdi>{visible(by)}</bdi>
              <small>{outcomes.findLast(({ of }) => of === number)?.text}</small>
            </td>
            <td class="end">
              {!isCurrent && !hasFailed && rollout === null && (
                <Action
                  label="Roll back"
                  about={`to ${number}`}
                  needs={{ name: summary.name, action: 'rollback', to: number }}
                  ask={(api) => rollBackTo(api, project, number)}
                />
              )}
            </td>
          </tr>
        )}
      </Table>
    </Section>
  )
}
