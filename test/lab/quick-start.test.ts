import t from 'tap'
import { COMPOSE_FILE, FLOATING_ADDRESS, SITE } from './lab.ts'
import { stepsOf } from './quick-start.ts'

const block = (text: string, language = ''): string => `\n\n\`\`\`${language}\n${text}\n\`\`\`\n\n`
const page = (section: string): string =>
  `# Guide\n\nOn n1:${block('$ before')}## Quick start\n\n${section}## Next\n\nOn n1:${block('$ after')}`

t.test(
  'the steps are the commands and files of the section, each on the hosts of its paragraph',
  async (t) => {
    const section = [
      `Build it.${block('npm ci')}`,
      `Not on n1.\n\nInstall it on each\nhost.${block('$ one\noutput\n$ two')}`,
      `Write this.${block('# a.yaml\nkey: 1', 'yaml')}`,
      `Join on n2 and n3.${block('$ three')}`,
    ]
    t.same(stepsOf(page(section.join(''))), [
      { hosts: ['n1', 'n2', 'n3'], command: 'one' },
      { hosts: ['n1', 'n2', 'n3'], command: 'two' },
      { file: 'a.yaml', text: '# a.yaml\nkey: 1\n' },
      { hosts: ['n2', 'n3'], command: 'three' },
    ])
  },
)

t.test('what a reader would have to guess is refused', async (t) => {
  t.throws(() => stepsOf('# Guide\n'), /no section/)
  t.throws(() => stepsOf(page(`Run this.${block('$ one')}`)), /on which host to type one/)
  t.throws(() => stepsOf(page(`Write this.${block('key: 1', 'yaml')}`)), /must name this file/)
})

t.test('the guide sets up the site that the visitor asks for, with one file', async (t) => {
  const steps = stepsOf()
  t.match(
    steps.filter((step) => 'file' in step),
    [{ file: COMPOSE_FILE.replace('/home/admin/', ''), text: new RegExp(SITE) }],
  )
  const commands = steps.flatMap((step) => ('command' in step ? step.command : [])).join('\n')
  t.match(commands, new RegExp(`constellation init .*--address ${FLOATING_ADDRESS}`))
  t.match(commands, /constellation access enable/)
})
