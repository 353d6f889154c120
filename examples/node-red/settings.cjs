const { readFileSync } = require('node:fs')
const { hashSync } = require('bcryptjs')

const hash = hashSync(readFileSync('/run/secrets/node_red_password', 'utf8').trim(), 8)

module.exports = {
  adminAuth: { type: 'credentials', users: [{ username: 'admin', password: hash, permissions: '*' }] },
  httpNodeAuth: { user: 'admin', pass: hash },
}
