import type Docker from 'dockerode'
import type { DockerAddress } from './docker-modem.ts'

/**
 * Makes a client of dockerode for Docker, or for Podman over its compatible socket, at exactly this address. The first call
 * loads dockerode. The calls of the client reject with a DockerRefusal for a status outside 2xx, with an error of the
 * connection, or with an AbortError. They have no time limit but their `abortSignal`.
 * @param version of the API, such as `1.44`; "" = the newest that the engine has
 */
export async function dockerClient(address: DockerAddress, version = ''): Promise<Docker> {
  const { createClient } = await import('./docker-modem.ts')
  return createClient(address, version)
}
