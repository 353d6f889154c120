import { brotliCompressSync, constants } from 'node:zlib'
import type { Bundle } from './version.ts'

/** A bundle without its logins to registries. */
export type BundleFiles = Omit<Bundle, 'logins'>

/** Compresses a bundle into the bytes that the store encrypts. */
export function packed(bundle: BundleFiles): Buffer {
  return brotliCompressSync(JSON.stringify(bundle), { params: { [constants.BROTLI_PARAM_QUALITY]: 5 } })
}
