import t from 'tap'
import { isWindowOpen, parseWindow } from '../../../../providers/projects/updates/window.ts'

t.test(
  'a window follows the clock of its zone, also across midnight and changes of the clocks',
  async (t) => {
    const openHours = (window: string, day: string): number[] =>
      [...Array(24).keys()].filter((hour) => isWindowOpen(window, Date.parse(day) + hour * 3_600_000))
    t.same(openHours('03:00-05:00 Europe/Berlin', '2026-01-10'), [2, 3])
    t.same(openHours('03:00-05:00 Europe/Berlin', '2026-07-10'), [1, 2])
    t.same(openHours('01:00-04:00 Europe/Berlin', '2026-03-29'), [0, 1, 23])
    t.same(openHours('02:00-03:00 Europe/Berlin', '2026-03-29'), [1])
    t.same(openHours('Fri-Mon 23:00-1:00', '2026-01-09'), [23])
    t.same(openHours('Fri-Mon 23:00-1:00', '2026-01-13'), [0])
    t.equal(openHours('00:00-24:00', '2026-01-10').length, 24)
  },
)

t.test('a wrong window is refused', async (t) => {
  for (const window of ['03:00', '25:00-26:00', '03:00-03:00', 'son 03:00-04:00', '03:00-04:00 Mars/Base'])
    t.throws(() => parseWindow(window), { code: 'PRJ_REFUSED' }, window)
})
