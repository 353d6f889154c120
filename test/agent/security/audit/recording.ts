import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pino } from 'pino'
import { Registry } from 'prom-client'
import type { Test } from 'tap'
import type { AuditConfig } from '../../../../agent/config/types.ts'
import { AuditLog } from '../../../../agent/security/audit/audit-log.ts'
import type { Search } from '../../../../agent/security/audit/search.ts'
import { tempDir } from '../../../discovery/temp-dir.ts'

type Line = Readonly<Record<string, unknown>>

/** An audit log in a temporary folder. Each line is one millisecond later than the one before. */
export function recording(t: Test, settings: Partial<AuditConfig> = {}) {
  const folder = tempDir(t)
  const { file = join(folder, 'audit.jsonl') } = settings
  const journal: string[] = []
  const metrics = new Registry()
  let time = Date.UTC(2026, 0, 1)
  const auditLog = new AuditLog(
    { node: 'n1', to: 'file', file, fileBytesMax: 2 ** 24, files: 2, whenFull: 'stop_record', ...settings },
    {
      stdout: { write: (line) => journal.push(line) },
      wall: () => time++,
      now: () => performance.now(),
      log: pino({ level: 'silent' }),
      metrics,
    },
  )
  t.teardown(() => auditLog.close())
  const found = async (wanted: Partial<Search> = {}): Promise<readonly Line[]> => {
    const { entries } = await auditLog.search({ limit: 1000, ...wanted }, new AbortController().signal)
    return entries.map((entry) => ({ ...entry }))
  }
  const onDisk = (): readonly Line[] =>
    readFileSync(file, 'utf8')
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line))
  return { auditLog, folder, file, journal, metrics, found, onDisk }
}
