import { Command } from 'commander'
import t from 'tap'
import { withNameFirst, withVerbFirst } from '../../../agent/cli/command-tree.ts'

t.test(
  'a thing that is called like a later verb is still shown, and stands before older verbs',
  async (t) => {
    const list = new Command('list').option('--json').option('--token <token>')
    const group = new Command('projects').addCommand(list)
    for (const verb of ['logs', 'release', 'checkout'])
      group.addCommand(new Command(verb).arguments('<a> [b]'))
    group.addCommand(new Command('data').arguments('<a>'))
    const program = new Command().addCommand(
      withNameFirst(group, list, 'project', ['list', 'logs'], ['data', 'release']),
    )
    for (const [typed, meant] of Object.entries({
      data: 'list data',
      'release --json --token shop': 'list release --json --token shop',
      'data --token=x': 'list data --token=x',
      'data logs web': 'logs data web',
      'shop data': 'data shop',
      'data shop': 'data shop',
      'data --json shop': 'data --json shop',
      'data data': 'data data',
      'release data': 'release data',
      'data --help': 'data --help',
      checkout: 'list checkout',
      'checkout data --json': 'data checkout --json',
      'checkout logs web': 'logs checkout web',
      'checkout data ./folder': 'checkout data ./folder',
      'checkout -- logs ./folder': 'checkout -- logs ./folder',
      'checkout checkout ./folder': 'checkout checkout ./folder',
      'data checkout': 'data checkout',
      logs: 'logs',
      'logs data': 'logs data',
    }))
      t.equal(withVerbFirst(program, ['projects', ...typed.split(' ')]).join(' '), `projects ${meant}`, typed)
  },
)
