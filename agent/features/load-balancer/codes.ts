import { findingsOf } from '../../findings/finding.ts'

/** What can be wrong with floating addresses and the node that takes the visitors. */
export const LB_CODES = {
  'address-conflict': {
    check: 'entry',
    severity: 'fail',
    meaning: 'A machine outside the cluster answers for a floating address.',
    remedy:
      'If that machine need not have the address, take it from there and out of the DHCP range. Otherwise choose another `lb.address`, and point DNS and port forwardings at it.',
  },
  'address-unable': {
    check: 'entry',
    severity: 'fail',
    meaning: 'A host cannot take a floating address. This is a warning while another host holds its lease.',
    remedy:
      'Check `lb.address` and `lb.interface`. `sudo constellation setup` on that host gives the agent the right to add addresses.',
  },
  'entry-down': {
    check: 'entry',
    severity: 'fail',
    afterMs: 5000,
    meaning: 'The node where visitors arrive cannot serve them. Other nodes need no proxy.',
    remedy: 'Start the proxy on this or another node, or correct `lb.check`.',
  },
} as const

/** Makes a finding with one of these codes. */
export const finding = findingsOf(LB_CODES)
