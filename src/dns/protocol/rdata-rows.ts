// SPDX-License-Identifier: Apache-2.0
/**
 * The table of RR types: one row per type, with the fields of its RDATA. The functions over these
 * rows are in rdata.ts. A new type is one row, and cases in `rdata.test.ts`.
 *
 * RFC 3597 §4 compression only in types of RFC 1035; RFC 4034 §6.2 with RFC 6840 §5.1 canonical
 * form. The RFCs of the types are at their rows.
 */

import {
  type Field,
  ipv4,
  ipv6,
  name,
  period,
  restText,
  string,
  strings,
  stringsOptional,
  tag,
  u8,
  u16,
  u32,
} from "./fields.ts";
import {
  base32,
  base64,
  base64Optional,
  eui48,
  eui64,
  hex,
  locator64,
  nsap,
  salt,
} from "./fields-code.ts";
import {
  algorithm,
  certificate,
  coveredType,
  digestType,
  scheme,
  time,
  typeBitmap,
} from "./fields-dnssec.ts";
import { gateway, location, prefixes, relay } from "./fields-place.ts";
import {
  atmAddress,
  chainedAddress,
  dataOrDash,
  hostIdentity,
  oldBitmap,
  services,
} from "./fields-rare.ts";
import { reflection } from "./fields-reflect.ts";
import { Type } from "./iana.ts";
import { svcParams } from "./svcb.ts";

/** The fields of a type's RDATA, and how the names among them are treated. */
export interface RdataRow {
  readonly type: number;
  readonly fields: readonly Field[];
  /** Names may be compressed on output: types of RFC 1035 only (RFC 3597 §4). */
  readonly compressible: boolean;
  /** Names are lower-cased in canonical form (RFC 4034 §6.2 as amended by RFC 6840 §5.1). */
  readonly lowered: boolean;
  /** Index of the field whose addresses belong into ADDITIONAL; -1 if there is none. */
  readonly target: number;
}

/** The three treatments of names: compressed and lower-cased, only lower-cased, or neither. */
const COMPRESSED = { compressible: true, lowered: true, target: -1 } as const;
const LOWERED = { compressible: false, lowered: true, target: -1 } as const;
const VERBATIM = { compressible: false, lowered: false, target: -1 } as const;

export const RDATA_ROWS: readonly RdataRow[] = [
  // RFC 1035 §3.3, §3.4
  { type: Type.A, fields: [ipv4], ...COMPRESSED },
  { type: Type.NS, fields: [name], ...COMPRESSED, target: 0 },
  { type: Type.MD, fields: [name], ...COMPRESSED },
  { type: Type.MF, fields: [name], ...COMPRESSED },
  { type: Type.CNAME, fields: [name], ...COMPRESSED },
  { type: Type.SOA, fields: [name, name, u32, period, period, period, period], ...COMPRESSED },
  { type: Type.MB, fields: [name], ...COMPRESSED },
  { type: Type.MG, fields: [name], ...COMPRESSED },
  { type: Type.MR, fields: [name], ...COMPRESSED },
  { type: Type.WKS, fields: [services], ...COMPRESSED },
  { type: Type.PTR, fields: [name], ...COMPRESSED },
  { type: Type.HINFO, fields: [string, string], ...COMPRESSED },
  { type: Type.MINFO, fields: [name, name], ...COMPRESSED },
  { type: Type.MX, fields: [u16, name], ...COMPRESSED, target: 1 },
  { type: Type.TXT, fields: [strings], ...COMPRESSED },
  // RFC 1183
  { type: Type.RP, fields: [name, name], ...LOWERED },
  { type: Type.AFSDB, fields: [u16, name], ...LOWERED, target: 1 },
  { type: Type.X25, fields: [string], ...VERBATIM },
  { type: Type.ISDN, fields: [string, stringsOptional], ...VERBATIM },
  { type: Type.RT, fields: [u16, name], ...LOWERED, target: 1 },
  // RFC 1706, RFC 1348
  { type: Type.NSAP, fields: [nsap], ...VERBATIM },
  { type: Type["NSAP-PTR"], fields: [name], ...VERBATIM },
  // RFC 2535; SIG and KEY are still used for SIG(0)
  {
    type: Type.SIG,
    fields: [coveredType, algorithm, u8, period, time, time, u16, name, base64],
    ...LOWERED,
  },
  { type: Type.KEY, fields: [u16, u8, algorithm, base64Optional], ...VERBATIM },
  { type: Type.NXT, fields: [name, oldBitmap], ...LOWERED },
  // Nimrod, ATM Forum, draft-eastlake-kitchen-sink
  { type: Type.EID, fields: [hex], ...VERBATIM },
  { type: Type.NIMLOC, fields: [hex], ...VERBATIM },
  { type: Type.ATMA, fields: [atmAddress], ...VERBATIM },
  { type: Type.SINK, fields: [u8, u8, u8, base64Optional], ...VERBATIM },
  // RFC 2163, RFC 1712, RFC 3596, RFC 1876
  { type: Type.PX, fields: [u16, name, name], ...LOWERED },
  { type: Type.GPOS, fields: [string, string, string], ...VERBATIM },
  { type: Type.AAAA, fields: [ipv6], ...VERBATIM },
  { type: Type.LOC, fields: [location], ...VERBATIM },
  // RFC 2782, RFC 3403, RFC 2230, RFC 4398, RFC 2874, RFC 6672, RFC 3123
  { type: Type.SRV, fields: [u16, u16, u16, name], ...LOWERED, target: 3 },
  { type: Type.NAPTR, fields: [u16, u16, string, string, string, name], ...LOWERED },
  { type: Type.KX, fields: [u16, name], ...LOWERED, target: 1 },
  { type: Type.CERT, fields: [certificate, u16, algorithm, base64], ...VERBATIM },
  { type: Type.A6, fields: [chainedAddress], ...VERBATIM },
  { type: Type.DNAME, fields: [name], ...LOWERED },
  { type: Type.APL, fields: [prefixes], ...VERBATIM },
  // RFC 4034, RFC 4255, RFC 4025, RFC 4701, RFC 5155
  { type: Type.DS, fields: [u16, algorithm, digestType, hex], ...VERBATIM },
  { type: Type.SSHFP, fields: [u8, u8, hex], ...VERBATIM },
  { type: Type.IPSECKEY, fields: [u8, u8, u8, gateway, base64Optional], ...VERBATIM },
  {
    type: Type.RRSIG,
    fields: [coveredType, algorithm, u8, period, time, time, u16, name, base64],
    ...LOWERED,
  },
  { type: Type.NSEC, fields: [name, typeBitmap], ...VERBATIM },
  { type: Type.DNSKEY, fields: [u16, u8, algorithm, base64], ...VERBATIM },
  { type: Type.DHCID, fields: [base64], ...VERBATIM },
  { type: Type.NSEC3, fields: [u8, u8, u16, salt, base32, typeBitmap], ...VERBATIM },
  { type: Type.NSEC3PARAM, fields: [u8, u8, u16, salt], ...VERBATIM },
  // RFC 6698, RFC 8162, RFC 8005, RFC 7344, RFC 7929, RFC 7477, RFC 8976
  { type: Type.TLSA, fields: [u8, u8, u8, hex], ...VERBATIM },
  { type: Type.SMIMEA, fields: [u8, u8, u8, hex], ...VERBATIM },
  { type: Type.HIP, fields: [hostIdentity], ...VERBATIM },
  { type: Type.NINFO, fields: [strings], ...VERBATIM },
  { type: Type.RKEY, fields: [u16, u8, algorithm, base64], ...VERBATIM },
  { type: Type.TALINK, fields: [name, name], ...VERBATIM },
  { type: Type.CDS, fields: [u16, algorithm, digestType, hex], ...VERBATIM },
  { type: Type.CDNSKEY, fields: [u16, u8, algorithm, base64], ...VERBATIM },
  { type: Type.OPENPGPKEY, fields: [base64], ...VERBATIM },
  { type: Type.CSYNC, fields: [u32, u16, typeBitmap], ...VERBATIM },
  { type: Type.ZONEMD, fields: [u32, u8, u8, hex], ...VERBATIM },
  // RFC 9460; the target `.` means the owner itself
  { type: Type.SVCB, fields: [u16, name, svcParams], ...VERBATIM, target: 1 },
  { type: Type.HTTPS, fields: [u16, name, svcParams], ...VERBATIM, target: 1 },
  // RFC 9886
  { type: Type.HHIT, fields: [base64], ...VERBATIM },
  { type: Type.BRID, fields: [base64], ...VERBATIM },
  // RFC 9859, RFC 7208 §3.1, RFC 6742, RFC 7043
  { type: Type.DSYNC, fields: [coveredType, scheme, u16, name], ...VERBATIM },
  { type: Type.SPF, fields: [strings], ...VERBATIM },
  { type: Type.NID, fields: [u16, locator64], ...VERBATIM },
  { type: Type.L32, fields: [u16, ipv4], ...VERBATIM },
  { type: Type.L64, fields: [u16, locator64], ...VERBATIM },
  { type: Type.LP, fields: [u16, name], ...VERBATIM },
  { type: Type.EUI48, fields: [eui48], ...VERBATIM },
  { type: Type.EUI64, fields: [eui64], ...VERBATIM },
  // RFC 7553, RFC 8659, RFC 8777, RFC 9606, and the registry's own templates
  { type: Type.URI, fields: [u16, u16, restText], ...VERBATIM },
  { type: Type.CAA, fields: [u8, tag, restText], ...VERBATIM },
  { type: Type.AVC, fields: [strings], ...VERBATIM },
  { type: Type.DOA, fields: [u32, u32, u8, string, dataOrDash], ...VERBATIM },
  { type: Type.AMTRELAY, fields: [u8, relay], ...VERBATIM },
  { type: Type.RESINFO, fields: [strings], ...VERBATIM },
  { type: Type.WALLET, fields: [strings], ...VERBATIM },
  { type: Type.TA, fields: [u16, algorithm, digestType, hex], ...VERBATIM },
  { type: Type.DLV, fields: [u16, algorithm, digestType, hex], ...VERBATIM },
  { type: Type.ALIAS, fields: [name], ...VERBATIM },
  { type: Type.REFLECT, fields: [reflection], ...VERBATIM },
];
