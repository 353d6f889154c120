import type { Test } from 'tap'
import type { Cluster } from '../cluster.ts'
import type { Visitor } from './visitor.ts'

const SCREENS = 'Overview Services Projects Files Hosts Keys Locks DNS Certificates Timeline Settings Tokens'

export async function groupedTabs(t: Test, _cluster: Cluster, visitor: Visitor): Promise<void> {
  const { page } = visitor
  const isOneLine = (selector: string) =>
    page.locator(selector).evaluateAll((all) => {
      const boxes = all.map((each) => each.getBoundingClientRect())
      return boxes.length > 1 && boxes.every(({ top }) => boxes.every(({ bottom }) => top < bottom))
    })
  await visitor.go('certificates')
  await visitor.sees('Certificates', '[aria-current=page]')
  await page.setViewportSize({ width: 375, height: 800 })
  t.ok(await isOneLine('.groups a'), 'the groups on a phone')
  t.ok(await isOneLine('.screens a'), 'the screens of a group on a phone')
  await page.setViewportSize({ width: 1200, height: 800 })
  t.ok(await isOneLine('header b, .groups a, header input'), 'name, groups and search at 1,200 pixels')
  for (const screen of SCREENS.split(' ')) {
    await visitor.open(screen)
    await visitor.sees(new RegExp(`^${screen} · `), 'title')
    t.equal(new URL(page.url()).hash, `#/${screen.toLowerCase()}`)
  }
}
