import { BUSYBOX } from '../real/docker/image.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from '../real/docker/own-namespace.ts'

const skip = unavailable(['apt-get', 'docker', 'dockerd', 'containerd', 'runc', BUSYBOX])
if (skip !== null) (await import('tap')).default.test('the container image', { skip }, () => {})
else if (isInOwnNamespace()) await import('./image-scenarios.ts')
else process.exitCode = await enterOwnNamespace()
