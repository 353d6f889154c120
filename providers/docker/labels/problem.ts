/**
 * Why a container is not what its labels ask for. `unknown`: there is no such label. `value`: a label has an invalid value.
 * `unused`: a label has no effect here. `policy`: the engine acts against a label. `unreachable`: no other host can reach a
 * port. `refused`: the catalog did not accept the instance.
 */
type DockerProblemCode = 'unknown' | 'value' | 'unused' | 'policy' | 'unreachable' | 'refused'

/** Something that the owner of a container should know. */
export interface DockerProblem {
  readonly code: DockerProblemCode
  /** The label or the port it is about. */
  readonly about: string
  /** A sentence that also says what to do, if something can be done. */
  readonly message: string
}
