import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import t from 'tap'
import { shellQuote } from '../../../runtime/shell-quote.ts'
import { unavailable } from '../../real/docker/own-namespace.ts'
import { currentProcess } from '../kernel/process.ts'
import { installHelperTools } from '../programs/helpers/install.ts'
import { DUMP } from '../programs/shell/fragments.ts'
import { sameInBoth } from './contract.ts'

const LANGUAGE = [
  `echo 'a  b' "c $WORD" $WORD \${NONE:-d} \${WORD:-e} "$(echo f; echo g)" $(echo h; echo i)$NONE "$NONE"`,
  'mkdir -p a/b a/c; touch a/b/1 a/b/.2 a/3; echo a/* a/*/* a/*/1 none/* "a/*"',
  '[ -e a/3 ] && echo yes || echo no; [ ! -d a/3 ] || exit 1; test "$WORD" = x && echo no; echo on',
  '[ a = b ]; echo never',
  'set +e; [ a = b ]; echo $?; cd none 2>/dev/null; echo $?; exit 4',
  'echo one >file; printf "two\\n" >>file; cat file | grep -v one; cat none 2>&1 >/dev/null | grep -E No.such >/dev/null',
  "echo 'echo $WORD; exit 5' >script; WORD=y sh -ec '. ./script; echo never'",
  'echo file script | xargs -r ls -d a; printf "" | xargs -r ls -d file; echo text | base64 | base64 -d; grep -qs x none || grep -qs two file',
  'timeout 0.2 sh -ec "sleep 5; echo never" || echo $?; sleep 0.1 & wait; echo waited',
  'echo lost >/dev/full || echo $?; cat file >/dev/full || echo $?; echo kept 2>/dev/full',
]
const FILES = [
  'cp -a a copy; cp -a a copy; cp -a a/. plain; ln -s a link; cp -aHT link followed; ls copy followed plain file',
  'mv file a; mv -T plain moved; ls a moved; ls -d a link; rm link; rm -f none; rm -r copy; mkdir copy',
  'rm a 2>/dev/null || mkdir a 2>/dev/null || ls none 2>/dev/null || echo refused',
  "mkdir into; tar -c a/b a/3 | tar -x -C into; tar --acls --xattrs --xattrs-include='*' -C a/c -c . | tar -C into -x; ls into/a into/a/b",
  'tar -c a/3 >whole; tar -tf whole; echo short >cut; tar -tf cut || echo $?; tar -tf none || echo $?',
]
/** The folder above a mount is renamed, and the mount follows. */
const MOUNTS = `mkdir -p disk outer/point; mount -t tmpfs contract $PWD/disk; touch disk/kept; mount --bind disk outer/point
  mv outer renamed; findmnt -rno TARGET -S contract; mountpoint -q renamed/point; mountpoint -q renamed || echo $?
  rm -r --one-file-system renamed 2>/dev/null || ls renamed/point; umount --lazy $PWD/renamed/point; ls renamed/point`

/** Runs scripts in one folder, and returns what each prints and its exit code. @param real the words before `sh` on the real machine */
function playInBoth(t, scripts, ...real) {
  return sameInBoth(t, (folder) => {
    const own = currentProcess()
    if (own !== undefined) installHelperTools(own.host)
    const [program, ...words] = [...(own === undefined ? real : []), 'sh', '-ec']
    const env = { PATH: '/usr/sbin:/usr/bin', LC_ALL: 'C', WORD: 'w  x', PWD: folder }
    return Array.fromAsync(scripts, async (script) => {
      const { code, stdout } = await promisify(execFile)(program, [...words, script], {
        env,
        cwd: folder,
      }).catch((error) => error)
      return [script, stdout.replaceAll(folder, 'FOLDER'), code]
    })
  })
}

t.test('words, lists, pipes and redirections, and the tools for files', async (t) => {
  const seen = await playInBoth(t, [...LANGUAGE, ...FILES])
  t.same(
    seen.flatMap(([, , code]) => code ?? []),
    [1, 4, 5],
    'only these scripts fail',
  )
})

t.test('the wrapper of a dump passes its input on, and prints its marker only after a success', async (t) => {
  const dumps = ['cat', 'echo part; exit 3', 'ls none; echo on']
  const seen = await playInBoth(
    t,
    dumps.map((dump) => `echo input | sh -c ${shellQuote(DUMP.code)} sh '${dump}' MARKER`),
  )
  t.same(
    seen.map(([, printed]) => printed),
    ['input\nMARKER', 'part\n', 'on\nMARKER'],
  )
})

t.test('the mounts of a user', { skip: unavailable(['findmnt']) ?? false }, async (t) => {
  const [[, printed]] = await playInBoth(t, [MOUNTS], 'unshare', '--mount')
  t.match(printed, 'FOLDER/renamed/point')
})
