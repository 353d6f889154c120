import { type Api, url } from '../data/api.ts'
import type { Question } from '../data/app.ts'
import {
  bytesOf,
  importKeys,
  type KvEntryJson,
  parseImport,
  readKeys,
  textOf,
  writeKey,
} from '../data/keys.ts'
import { counted } from '../data/words.ts'
import { Field } from '../parts/dialog.tsx'

const FILE_MIB_MAX = 64
const QUOTED_CHARS_MAX = 1000

/** A form may turn the line ends of a text field into CRLF. */
function typed(text: string): Uint8Array<ArrayBuffer> {
  return new TextEncoder().encode(text.replaceAll('\r\n', '\n'))
}

export function newKey(api: Api, prefix: string): Question {
  return {
    title: 'New key',
    says: 'It is written only if no key has this name.',
    verb: 'Create',
    fields: (
      <>
        <Field label="Name">
          <input name="key" defaultValue={prefix} required />
        </Field>
        <Field label="Value">
          <textarea name="value" rows={8} />
        </Field>
      </>
    ),
    async run(field) {
      if (await writeKey(api, field('key'), typed(field('value')), undefined))
        return `${field('key')} is created.`
      throw new Error('A key with this name exists. Nothing was written.')
    },
  }
}

export function editKey(api: Api, entry: KvEntryJson): Question {
  const { Key, Value, Session } = entry
  const text = textOf(Value)
  let seen: KvEntryJson | undefined = entry
  return {
    title: `Edit ${Key}`,
    says: `It is saved only if nobody has changed it meanwhile.${Session ? ' It is locked, and its holder may not expect a change.' : ''}`,
    verb: 'Save',
    fields: (
      <Field label={text === null ? 'Value in base64' : 'Value'}>
        <textarea name="value" rows={12} defaultValue={text ?? Value ?? ''} />
      </Field>
    ),
    async run(field) {
      if (await writeKey(api, Key, (text === null ? bytesOf : typed)(field('value')), seen))
        return `${Key} is saved.`
      seen = (await readKeys(api, Key, 'consistent'))[0]
      if (seen === undefined)
        throw new Error('Somebody has deleted this key. Nothing was written. Save again to create it.')
      const now = (textOf(seen.Value) ?? seen.Value)?.slice(0, QUOTED_CHARS_MAX)
      throw new Error(
        `Somebody has changed this key. Nothing was written. Save again to replace their value:\n${now}`,
      )
    },
  }
}

export function deleteKey(api: Api, { Key, ModifyIndex, Session }: KvEntryJson): Question {
  return {
    title: `Delete ${Key}?`,
    says: `Its value cannot be brought back.${Session ? ' Its holder loses the lock.' : ''}`,
    verb: 'Delete',
    async run() {
      const answer = await api.send(url`v1/kv/${Key}?cas=${ModifyIndex}`, { method: 'DELETE' })
      if ((await answer.json()) !== true)
        throw new Error('Somebody has changed this key, so it was not deleted.')
      const moved = new Promise((resolve) => addEventListener('hashchange', resolve, { once: true }))
      const folder = url`#/keys/${Key.slice(0, Key.lastIndexOf('/') + 1)}`
      if (location.hash.startsWith('#/key/')) {
        location.hash = folder
        await moved
      }
      return `${Key} is deleted.`
    },
  }
}

export function importFile(api: Api): Question {
  return {
    title: 'Import keys',
    says: 'The keys of the file replace those with the same names. The whole file is checked before the first write.',
    verb: 'Import',
    fields: (
      <>
        <Field label="File of an export">
          <input type="file" name="file" required />
        </Field>
        <Field label="Put before each name">
          <input name="prefix" />
        </Field>
      </>
    ),
    async run(field, form) {
      const file = form.get('file') as File
      if (file.size > FILE_MIB_MAX * 2 ** 20)
        throw new Error(`The file has over ${FILE_MIB_MAX} MiB. Use "constellation kv import".`)
      const entries = parseImport(await file.text())
      await importKeys(
        api,
        entries.map((entry) => ({ ...entry, key: field('prefix') + entry.key })),
      )
      return `Imported ${counted(entries.length, 'key')}.`
    },
  }
}
