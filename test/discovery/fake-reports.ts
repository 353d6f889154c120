import { NodeReports } from '../../discovery/mesh/reports.ts'

/** Reports without a mesh: `ask` answers for every node. */
export function fakeReports(ask: NodeReports['ask']): NodeReports {
  return Object.assign(new NodeReports({ mesh: { onRequest() {} } as never }), { ask })
}
