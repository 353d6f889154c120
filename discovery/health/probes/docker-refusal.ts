/** The engine answered with an error status. The message is the engine's own. */
export class DockerRefusal extends Error {
  readonly code = 'HLT_DOCKER_REFUSAL'
  readonly status: number
  /** The method and the path, without the query. */
  readonly request: string

  constructor(status: number, message: string, request: string) {
    super(message)
    this.name = 'DockerRefusal'
    this.status = status
    this.request = request
  }
}
