import type { FeatureSetup } from '../../contract/setup.ts'

/** `--access` of `init` and `setup`. Its step comes first, so that access control is on before a Traefik takes visitors. */
export const ACCESS_SETUP: FeatureSetup = {
  flags: [
    {
      name: 'access',
      description: 'enable access control, and write the first token to a file that only root can read',
      isForCluster: true,
      title: 'access control',
    },
  ],
  load: () => import('./setup-steps.ts'),
}
