/* WordPress with MariaDB, and an author who writes through its REST API. */

import assert from 'node:assert/strict'
import { hash, randomBytes } from 'node:crypto'
import type { Host } from '../../real/hosts/host.ts'
import { quoted } from '../lab.ts'
import { eventually } from '../scenes.ts'

export const BLOG = 'blog.example.com'
export const WORDPRESS_COMPOSE = `services:
  wordpress:
    image: wordpress:6
    restart: always
    environment:
      WORDPRESS_DB_HOST: db
      WORDPRESS_DB_NAME: blog
      WORDPRESS_DB_USER: blog
      WORDPRESS_DB_PASSWORD: \${DB_PASSWORD}
      WORDPRESS_CONFIG_EXTRA: "define('WP_ENVIRONMENT_TYPE', 'local'); define('WP_HTTP_BLOCK_EXTERNAL', true); define('DISABLE_WP_CRON', true);"
    volumes: [wordpress:/var/www/html]
  db:
    image: mariadb:10.11
    restart: always
    environment: { MARIADB_DATABASE: blog, MARIADB_USER: blog, MARIADB_PASSWORD: "\${DB_PASSWORD}" }
    volumes: [db:/var/lib/mysql]
volumes: { wordpress: , db: }
`
/** Installs the site, and prints an application password of its author. */
const INSTALL = `<?php
define('WP_INSTALLING', true);
define('WP_SITEURL', 'http://${BLOG}');
function wp_new_blog_notification() {}
require 'wp-load.php';
require 'wp-admin/includes/upgrade.php';
$user = wp_install('Blog', 'ada', 'ada@example.com', true)['user_id'];
wp_delete_post(1, true);
echo "\\npassword=", WP_Application_Passwords::create_new_application_password($user, ['name' => 'lab'])[0], "\\n";`

/** Remembers all that WordPress has acknowledged. */
export class WordPressAuthor {
  /** The title and the text of each post, by its id. */
  readonly posts = new Map<number, readonly [string, string]>()
  /** The SHA-256 of each upload, by its URL. */
  readonly uploads = new Map<string, string>()
  readonly #host: Host
  #password = ''

  /** @param host asks its own Traefik */
  constructor(host: Host) {
    this.#host = host
  }

  /** Sets up the site of the project `blog`. */
  async install(): Promise<void> {
    await eventually('WordPress reaches its database', () => this.#curl('/wp-admin/install.php'), 180_000)
    const out = await this.#host.must('constellation projects exec blog wordpress -- php', INSTALL, 180_000)
    this.#password = /^password=(\w+)/m.exec(out)?.[1] ?? assert.fail(out)
  }

  /** Publishes a post and an upload. */
  async write(): Promise<void> {
    const [title, content] = [`Grüße ${this.posts.size} 🚀`, randomBytes(2000).toString('hex')]
    const json = JSON.stringify({ title, content, status: 'publish' })
    const post = await this.#rest<{ id: number }>(
      'posts',
      `-H 'Content-Type: application/json' --data-binary @-`,
      json,
    )
    this.posts.set(post.id, [title, content])
    const text = randomBytes(150_000).toString('base64').replace(/.{76}/g, '$&\n')
    const headers = `-H 'Content-Type: text/plain' -H 'Content-Disposition: attachment; filename=upload-${post.id}.txt' -H Expect:`
    const upload = await this.#rest<{ source_url: string }>('media', `${headers} --data-binary @-`, text)
    this.uploads.set(upload.source_url, hash('sha256', text))
  }

  /** @throws AssertionError unless the site has exactly these posts and uploads, and the author can still sign in */
  async verify(): Promise<void> {
    type Post = { id: number; title: { raw: string }; content: { raw: string } }
    const posts = await eventually(
      'WordPress answers',
      () => this.#rest<Post[]>('posts&context=edit&per_page=100'),
      120_000,
    )
    assert.deepEqual(
      new Map(posts.map(({ id, title, content }) => [id, [title.raw, content.raw]])),
      this.posts,
    )
    const uploads = new Map<string, string>()
    for (const { source_url: url } of await this.#rest<{ source_url: string }[]>('media&per_page=100'))
      uploads.set(url, (await this.#curl(new URL(url).pathname, '| sha256sum')).slice(0, 64))
    assert.deepEqual(uploads, this.uploads)
  }

  async #rest<Answer>(route: string, flags = '', input = ''): Promise<Answer> {
    const text = await this.#curl(
      `/index.php?rest_route=/wp/v2/${route}`,
      `-u ada:${this.#password} ${flags}`,
      input,
    )
    return JSON.parse(text)
  }

  #curl(path: string, more = '', input = ''): Promise<string> {
    const url = quoted(`http://${this.#host.address}${path}`)
    return this.#host.must(`curl -sS --fail-with-body -m 60 -H 'Host: ${BLOG}' ${url} ${more}`, input, 90_000)
  }
}
