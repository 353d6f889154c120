// docker-modem imports ssh2 for engines at ssh:// addresses, which the agent refuses. The real package compiles native code
// when it is installed: docs/internals/adr/0013-dockerode.md.
module.exports = {}
