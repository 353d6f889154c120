import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import type { Test } from 'tap'
import { ProjectError } from '../../../providers/projects/model/errors.ts'
import type { RealEngine } from '../docker/engine.ts'
import { type Bench, IMAGE } from './bench.ts'
import { file, script } from './files.ts'

const PORT = 18_431

/** A standby finds what would keep the project from starting, and repairs what it can. */
export async function fitness(t: Test, bench: Bench, engine: RealEngine): Promise<void> {
  const docker = (...args: string[]) =>
    String(execFileSync('docker', ['-H', `unix://${engine.socket}`, ...args]))
  const found = async (isWanted = (_obstacle: string | null): boolean => true) => {
    const { current, move } = bench.project
    const { fitness } = await bench.reported(
      ({ fitness }) =>
        fitness?.version === current && fitness.move === move?.id && isWanted(fitness.obstacle),
    )
    return fitness?.obstacle
  }
  const standBy = async (fields: object, more: object = {}) => {
    const current = await bench.add(file({ web: { ...script('exec sleep 600'), ...fields } }, more))
    await bench.change({ current, move: null, standby: { epochs: [{ number: 1, base: null }] } })
    await bench.run(null, { prepare: [current], role: 'spare' })
    return found()
  }
  let moves = 0
  const afresh = async () => {
    await bench.change({
      move: { id: `m${++moves}`, kind: 'switchover', from: 'n2', to: 'n1', step: 'preparing' },
    })
    return found()
  }

  t.equal(
    await standBy({ ports: [`${PORT}:8000`], cap_add: ['NET_ADMIN'], devices: ['/dev/null:/dev/x'] }),
    null,
  )
  t.equal(docker('ps', '-aq', '--filter', 'name=constellation-trial-fitness'), '', 'the trial leaves nothing')
  docker('run', '-d', '--name', 'squatter', '-p', `${PORT}:80`, IMAGE, '/bin/sleep', '600')
  t.equal(await found(Boolean), `port ${PORT}/tcp is in use by the container "squatter"`)
  docker('rm', '-f', 'squatter')
  await found((obstacle) => obstacle === null)
  const program = createServer().listen(PORT, '127.0.0.1')
  await once(program, 'listening')
  t.equal(
    await afresh(),
    `port ${PORT}/tcp is in use by a program of that host`,
    'a move gets a fresh result',
  )
  await once(program.close(), 'close')

  t.match(await standBy({ ports: [`192.0.2.1:${PORT}:8000`] }), /192\.0\.2\.1, which is not an address/)
  t.equal(await standBy({ devices: ['/dev/no-stick:/dev/x'] }), 'the device "/dev/no-stick" is missing')
  t.match(await standBy({ runtime: 'no-runtime' }), /no-runtime/)
  t.match(await standBy({ sysctls: { 'net.core.no_such': 1 } }), /^Docker cannot start "web": .*no_such/)

  const shared = join(engine.folder, 'fitness-share')
  t.match(
    await standBy({ volumes: [`${shared}:/share`] }, { 'x-constellation': { shared: [shared] } }),
    /is missing on n1/,
  )
  mkdirSync(shared)
  writeFileSync(join(shared, 'file'), '')
  t.equal(await afresh(), null)

  const networks = { outer: { external: true, name: 'fitness-outer' } }
  t.match(await standBy({ networks: ['default', 'outer'] }, { networks }), /"fitness-outer" is missing/)
  docker('network', 'create', 'fitness-outer')
  await found((obstacle) => obstacle === null)
  docker('network', 'rm', 'fitness_default')
  await bench.reported(() => docker('network', 'ls').includes('fitness_default'))

  // The other scenarios need the image, so this version has a tag of its own.
  const reference = 'localhost/fitness:1'
  docker('tag', IMAGE, reference)
  const own = { ...bench.project.versions[0], number: 99, images: { [IMAGE]: { reference, platforms: [] } } }
  await bench.change({ versions: [...bench.project.versions, own], current: own.number })
  await bench.run(null, { prepare: [own.number], role: 'spare' })
  t.equal(await found(), null)
  bench.pull = () => Promise.reject(new ProjectError('PRJ_FAILED', 'cannot get the image'))
  docker('rmi', reference)
  t.equal(await found(Boolean), 'cannot get the image')
  bench.pull = async () => void docker('tag', IMAGE, reference)
  t.equal(await afresh(), null, 'it fetches the image again')
}
