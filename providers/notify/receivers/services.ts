import { fieldsOf, parseJson } from '../../../runtime/json.ts'
import type { Notice, NotifyMessage } from '../message.ts'
import type { ReceiverOptions } from '../options.ts'
import { subjectOf, textOf, titleOf, urgencyOf, wholeOf } from './layout.ts'
import type { Request } from './request.ts'
import { mustHold, readToken, readUrl } from './secrets.ts'

/** Reads the secrets of a service, and answers how a notification becomes its request. */
type Service = (options: ReceiverOptions) => Promise<(message: NotifyMessage<Notice>) => Request>

const DISCORD_FLAGS = { noEmbeds: 1 << 2, silent: 1 << 12 }

const ntfy: Service = async ({ urlFile, secretFile }) => {
  const url = await readUrl(urlFile)
  const [, root = '', topic] = /^(.*\/)([\w-]{1,64})\/?$/.exec(url.pathname) ?? []
  if (topic === undefined)
    throw mustHold(urlFile, 'the URL of a topic, such as https://ntfy.example.com/TOPIC')
  url.pathname = root
  const headers = secretFile === '' ? {} : { authorization: `Bearer ${await readToken(secretFile)}` }
  return (message) => ({
    url,
    headers,
    secret: topic,
    json: {
      topic,
      title: subjectOf(message),
      // ntfy also limits the whole JSON, in which quotes count twice and control characters six times.
      message: textOf(message, 3500, message.body.text.replace(/[^\P{Cc}\n\t]/gu, ' ')),
      priority: { low: 2, normal: 3, high: 4 }[urgencyOf(message)],
      // It takes the place of the earlier message with this id.
      sequence_id: message.body.thread,
    },
  })
}

const gotify: Service = async ({ url, secretFile }) => {
  const headers = { 'x-gotify-key': await readToken(secretFile) }
  return (message) => ({
    url: new URL(`${url}/message`),
    headers,
    json: {
      title: titleOf(message),
      message: textOf(message, 8000),
      priority: { low: 2, normal: 5, high: 8 }[urgencyOf(message)],
      extras: { 'client::display': { contentType: 'text/plain' } },
    },
  })
}

/** Chats that imitate Slack ignore `blocks` and `mrkdwn`. They find Markdown and mentions everywhere but in a block of code. */
function codeBlockOf(message: NotifyMessage<Notice>): string {
  const fence = '```'
  // Mattermost rewrites Slack's <…> even there, and would show an entity as it is written.
  const inert = (text: string) => text.replaceAll(fence, "'''").replaceAll('<', '‹').replaceAll('>', '›')
  return `${fence}\n${wholeOf(message, 3000, inert)}\n${fence}`
}

const slack: Service = async ({ urlFile }) => {
  const url = await readUrl(urlFile)
  const isSlack = /(^|\.)slack(-gov)?\.com$/.test(url.hostname)
  const escaped = (text: string) =>
    text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;')
  return (message) => ({
    url,
    json: {
      text: isSlack ? escaped(titleOf(message)) : codeBlockOf(message),
      mrkdwn: false,
      unfurl_links: false,
      unfurl_media: false,
      blocks: [
        {
          type: 'section',
          text: { type: 'plain_text', emoji: false, text: wholeOf(message, 3000, escaped) },
        },
      ],
    },
  })
}

const discord: Service = async ({ urlFile }) => {
  const url = await readUrl(urlFile)
  // Without this, Discord reports no error for a message that it did not save.
  url.searchParams.set('wait', 'true')
  return (message) => ({
    url,
    json: {
      content: wholeOf(message, 2000, (text) => text.replace(/[\\*_~`|<>[\]#@]|:(?=\/)/g, '\\$&')),
      allowed_mentions: { parse: [] },
      flags: DISCORD_FLAGS.noEmbeds | (urgencyOf(message) === 'low' ? DISCORD_FLAGS.silent : 0),
    },
  })
}

const telegram: Service = async ({ url, secretFile, to: [chat] }) => {
  const token = await readToken(secretFile)
  if (!/^\d+:[\w-]+$/.test(token))
    throw mustHold(secretFile, 'the token of a bot: digits, a colon and letters')
  return (message) => {
    const text = wholeOf(message, 4096)
    const json = {
      chat_id: chat,
      text,
      // Telegram finds mentions and commands even in plain text, but not in a preformatted block.
      entities: [{ type: 'pre', offset: 0, length: text.length }],
      link_preview_options: { is_disabled: true },
      disable_notification: urgencyOf(message) === 'low',
    }
    // A group gets a new id when it becomes a supergroup, which a change of its settings can cause.
    const moved: Request['moved'] = (body) => {
      const id = fieldsOf(fieldsOf(parseJson(body)).parameters).migrate_to_chat_id
      if (!Number.isSafeInteger(id)) return undefined
      return {
        json: { ...json, chat_id: String(id) },
        advice: `the group has a new id: set notify.telegram.chat to ${id}`,
      }
    }
    return { url: new URL(`${url}/bot${token}/sendMessage`), json, moved }
  }
}

const matrix: Service = async ({ url, secretFile, to: [room = ''] }) => {
  const headers = { authorization: `Bearer ${await readToken(secretFile)}` }
  return (message) => ({
    method: 'PUT',
    // The server stores a transaction once, so a repeat does not show.
    url: new URL(
      `${url}/_matrix/client/v3/rooms/${encodeURIComponent(room)}/send/m.room.message/${message.id}`,
    ),
    headers,
    json: {
      msgtype: urgencyOf(message) === 'low' ? 'm.notice' : 'm.text',
      body: wholeOf(message, 16_000),
      // With this field, "@room" in the body calls nobody.
      'm.mentions': {},
    },
  })
}

/** The push and chat services. */
export const SERVICES = { ntfy, gotify, slack, discord, telegram, matrix }
