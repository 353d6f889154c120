import { type ImageName, parseName } from '../../../projects/model/image-names.ts'
import { SourceError } from '../../errors.ts'

export const OCI_SCHEME = 'oci://'

/** Reads the URL of an artifact as Docker reads the name of an image. @throws SourceError `SRC_REFUSED`, which does not quote the URL */
export function artifactNameOf(url: string): ImageName {
  const name = url.startsWith(OCI_SCHEME) ? parseName(url.slice(OCI_SCHEME.length)) : null
  // Docker would take a registry without a repository for a name at Docker Hub.
  if (
    name !== null &&
    /^oci:\/\/([^/]*[.:][^/]*|localhost)\//.test(url) &&
    URL.canParse(`https://${name.registry}`)
  )
    return name
  throw new SourceError(
    'SRC_REFUSED',
    'the URL of an artifact is like oci://ghcr.io/me/site:v1, or ends with @sha256:DIGEST',
  )
}
