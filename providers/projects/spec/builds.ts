import { fieldOf } from '../../compose/values.ts'
import { parseName } from '../model/image-names.ts'
import type { LoadedProject, LoadedService } from './load.ts'

/** The name of a service's image. One that is built and has no `image:` is named as by Compose. */
export function imageNameOf({ name, image, tree }: LoadedService, { project }: LoadedProject): string {
  if (image !== '' || fieldOf(tree, 'build') === undefined) return image
  const usual = `${project.name}-${name}`.toLowerCase()
  return parseName(usual) === null ? (usual.match(/[a-z0-9]+/g) ?? []).join('-') : usual
}

/** The images of the services with `build:`, by name. Only one that `image:` names can also come from elsewhere. */
export type BuildableImages = ReadonlyMap<string, { readonly isNamed: boolean }>

/** Finds the images that `deploy --build` would build. */
export function buildableImages(loaded: LoadedProject): BuildableImages {
  const built = loaded.services.values().filter(({ tree }) => fieldOf(tree, 'build') !== undefined)
  return new Map(built.map((each) => [imageNameOf(each, loaded), { isNamed: each.image !== '' }]))
}
