/** Bytes of one file. An entry of acme.json with a key of 4096 bits has about 10 KiB. */
export const FILE_BYTES_MAX = 32 * 1024 * 1024
/** Bytes of all files of one command. */
export const INPUT_BYTES_MAX = 128 * 1024 * 1024
/** Files of one command, those in folders included. */
export const FILES_MAX = 10_000
/** An import adds no certificate beyond this number, because each Traefik gets all of them with every change. */
export const CERTIFICATES_MAX = 2000
/** Bytes of one certificate with its issuers, in PEM. */
export const CHAIN_BYTES_MAX = 32 * 1024
/** Certificates in a chain, without the root. */
export const CHAIN_LENGTH_MAX = 6
/** Bytes of one key, in PEM. */
export const KEY_BYTES_MAX = 16 * 1024
/** Certificates and accounts in one request, which is one transaction. */
export const REQUEST_ITEMS_MAX = 50
export const REQUEST_BYTES_MAX = 512 * 1024
