import { asAdmin } from '../lab.ts'
import { eventually, type Scene } from '../scenes.ts'
import { must } from './findings.ts'
import { REGISTRY, startRegistry, stopRegistry } from './registry.ts'
import type { ProjectSite } from './site.ts'
import { demand } from './vault.ts'

export const PRIVATE_IMAGE: Scene<ProjectSite> = {
  what: 'the login of the user who calls sudo gets a private image, which stays when its tag moves',
  async play(site) {
    const [n1] = site.lab.hosts
    const image = `${REGISTRY}/private`
    // The image gets a layer of its own. n3 has loaded that of nginx, and could not inspect it: https://github.com/moby/moby/issues/51566
    const base = 'FROM scratch\\nCOPY --from=nginx / /\\nEXPOSE 80\\nCMD ["nginx", "-g", "daemon off;"]'
    const publish = (release: number) =>
      asAdmin(
        n1,
        `printf '${base}\\nENV BUILD=${release}' | docker build -q -t ${image} -; docker push -q ${image}; docker rmi ${image}`,
      )
    const builds = async () => {
      // For a container that is just stopping, Docker prints its error to the standard output.
      const each = `for id in $(docker ps -q --filter label=constellation.project=private); do docker exec $id sh -c 'echo build $BUILD' | sed -n 's/^build //p'; done`
      return (await Promise.all(site.lab.hosts.map((host) => host.must(each)))).join('').replace(/\s/g, '')
    }
    await startRegistry(site)
    try {
      await eventually('the login works', () =>
        asAdmin(n1, `echo sesame | docker login -u ada --password-stdin ${REGISTRY}`),
      )
      await publish(1)
      await site.write('private', { 'compose.yaml': JSON.stringify({ services: { web: { image } } }) })
      await site.command('deploy ./private --on n2')
      await publish(2)
      await site.command('projects move private n3 --yes')
      demand(await builds(), /^1+$/)
      await asAdmin(n1, `docker logout ${REGISTRY}`)
      const refusal = await site.command('deploy ./private').catch((error: Error) => error.message)
      must(/docker login/.test(refusal), refusal)
    } finally {
      await stopRegistry(site)
    }
    await site.command('projects move private n1 --yes')
    demand(await builds(), /^1+$/)
    await site.command('projects remove private --yes')
  },
}
