/* Builds, networks and moves between arm64 and this machine's processor. With `arm64-pool.trial.ts`, this reaches every use of `node:ffi`. */
import { eventually } from '../lab/scenes.ts'
import { EMULATED_MS_MAX } from './kernel/guest.ts'
import { nextWriteOn } from './kernel/ledger.ts'
import { command, playOnArm64 } from './kernel/on-arm64.ts'

const IN_VOLUME = 'cd /var/lib/docker/volumes/ledger_data/_data'
/** A move copies these properties through the C library, since Docker's archives lack them. */
const MAKE_SAMPLE = `truncate -s 8M sample; setfattr -n user.colour -v blue sample; setfacl -m u:1234:r sample
  touch -d @1700000000.123456789 sample`
const CHANGE_SAMPLE = `setfattr -x user.colour sample; setfattr -n user.shape -v round sample; setfacl -m u:1234:rw sample
  touch -d @1700000001.987654321 sample`
const SHOW_SAMPLE = `stat -c '%s %.9Y' sample; getfattr -d sample; getfacl -n sample`

playOnArm64({
  async 'a deploy builds for both platforms, and starts the project on arm64'(t, { pi, n2 }) {
    await command(n2, 'cordon n2')
    await command(n2, 'deploy /root/ledger --build --healthy-within 5m --yes')
    await command(n2, 'uncordon n2')
    const write = await nextWriteOn(pi)
    t.equal(await pi.must(`${IN_VOLUME}; grep ${write} ledger`), write)
  },

  async 'a container reaches one on the other processor by its name'(t, { n2 }) {
    await command(n2, 'deploy /root/caller --on n2 --yes')
    const ping = 'docker exec caller-caller-1 ping -c 1 -s 1300 ledger'
    t.match(await eventually('an answer', () => n2.must(ping), EMULATED_MS_MAX), /1308 bytes from/)
  },

  async 'moves in both directions keep attributes, ACLs and nanoseconds'(t, { pi, n2 }) {
    const sample = await pi.must(`${IN_VOLUME}; ${MAKE_SAMPLE}; ${SHOW_SAMPLE}`)
    t.match(sample, /\.123456789.*blue.*user:1234:r/s)
    await command(n2, 'projects move ledger n2 --yes')
    t.equal(await n2.must(`${IN_VOLUME}; ${SHOW_SAMPLE}`), sample)
    // The old host keeps its data, so only a changed sample shows that the way back copies anything.
    const changed = await n2.must(`${IN_VOLUME}; ${CHANGE_SAMPLE}; ${SHOW_SAMPLE}`)
    await command(n2, 'projects move ledger pi --yes')
    t.equal(await pi.must(`${IN_VOLUME}; ${SHOW_SAMPLE}`), changed)
  },
})
