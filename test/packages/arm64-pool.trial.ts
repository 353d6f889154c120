/* A pool on arm64, whose standby has this machine's processor. */
import { PROJECTS_DIR } from '../lab/lab.ts'
import { safety } from '../safety.ts'
import { copied, journalOf, missingOn, nextWriteOn } from './kernel/ledger.ts'
import { command, playOnArm64 } from './kernel/on-arm64.ts'

const TRACING = '/sys/kernel/tracing'
/** The helper falls back on the program `btrfs` if some of its own calls fail, so only the kernel can tell that they work. */
const TRACE_BTRFS = `modprobe btrfs; cd ${TRACING}
  echo 'r:btrfs_call btrfs:btrfs_ioctl request=$arg2:x32 result=$retval:s64' >kprobe_events
  echo 'result >= 0 && comm != "btrfs"' >events/kprobes/btrfs_call/filter; echo 1 >events/kprobes/btrfs_call/enable`
/** These are the ioctls of providers/pools/helper/btrfs-calls.ts. */
const IOCTLS = ['0x9408', '0x40489426', '0x5000940f', '0xd0009411', '0x50009417', '0x81f8943c']

playOnArm64({
  async 'a pool on arm64 sends its snapshots to the standby, and receives them after a switchover'(
    t,
    { pi, n2 },
  ) {
    await pi.must(TRACE_BTRFS)
    await command(
      n2,
      'deploy /root/ledger --build --healthy-within 5m --on pi --standby-on n2 --takeover manual --yes',
    )
    await copied(n2, 'pi', 'manual')
    t.equal(await pi.must(`stat -f -c '%T %S' ${PROJECTS_DIR}/.pools/*/btrfs`), 'btrfs 4096')
    await nextWriteOn(pi)
    await copied(n2, 'pi', 'manual')
    await command(n2, 'projects move ledger n2 --yes')
    const { writes } = await journalOf(pi, 0)
    t.same(await missingOn(n2, writes), [], safety(`n2 has all ${writes.length} writes`))
    const later = await nextWriteOn(n2)
    await copied(n2, 'n2', 'manual')
    t.not(await pi.must(`grep -rl ${later} ${PROJECTS_DIR}/.pools/*/btrfs`), '')
    const traced = await pi.must(`grep -o 'request=[0-9a-fx]*' ${TRACING}/trace | sort -u`)
    t.same(
      IOCTLS.filter((request) => !traced.split('\n').includes(`request=${request}`)),
      [],
      'each ioctl has succeeded',
    )
  },
})
