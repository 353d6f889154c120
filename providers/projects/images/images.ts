import type { RegistryLogin, Version } from '../model/version.ts'

/** The images of this host. */
export interface Images {
  /** Fetches the missing images of a version from a registry or from another host. @throws ProjectError, DockerError */
  fetch(
    version: Version,
    logins: readonly RegistryLogin[],
    tell: (text: string) => void,
    signal: AbortSignal,
  ): Promise<void>
}
