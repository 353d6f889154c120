import type { SetupChoices } from '../../contract/setup.ts'

/** Returns the last line of `init` and `setup` for a host that was set up with these flags; none unless it can deploy. */
export function nextStep({ projects, traefik }: SetupChoices): readonly string[] {
  if (projects === undefined) return []
  return [`Next: sudo constellation deploy ./FOLDER${traefik ? ' --domain app.example.com' : ''}`]
}
