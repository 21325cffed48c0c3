// SPDX-License-Identifier: Apache-2.0
/**
 * Checks a parsed request against the transport and the settings, which the parser does not know.
 * It decides whether the options are valid, whether the request goes to the transfer thread (the
 * verdict SLOW), and whether a required cookie is missing.
 *
 * RFC 1995 §4; RFC 5936 §4.2; RFC 7828 §3.2.1; RFC 7873 §5. Twin: native/src/kernel/judge.cc.
 */
import {
  SETTINGS_FLAG_DEMAND_COOKIE,
  SETTINGS_FLAG_SLOW_EXPIRE,
  TRANSPORT_HTTPS,
  TRANSPORT_TCP,
  TRANSPORT_TLS,
  TRANSPORT_UDP,
  VERDICT_BADCOOKIE,
  VERDICT_FORMERR,
  VERDICT_NOTIMP,
  VERDICT_OK,
  VERDICT_PROBE,
  VERDICT_SLOW,
} from "../../base/layout/gen/enums.ts";
import {
  SETTINGS_AGENT_SIZE,
  SETTINGS_COOKIE_SECRET_COUNT,
  SETTINGS_FLAGS,
} from "../../base/layout/gen/settings.ts";
import { PACKET_SLOT_TRANSPORT } from "../../base/layout/gen/slab.ts";
import type { TableViews } from "../table/reader.ts";
import { TYPE_AXFR, TYPE_IXFR, TYPE_SOA } from "./codes.ts";
import { checkCookie } from "./cookie.ts";
import { ERROR_NOT_SUPPORTED, noteAgent } from "./edns.ts";
import {
  BAD_COOKIE,
  BAD_KEEPALIVE,
  CLIENT_COOKIE_SIZE,
  HAS_COOKIE,
  HAS_EXPIRE,
} from "./options.ts";
import type { Kernel } from "./scratch.ts";

/**
 * Returns the parser's verdict, corrected for the transport and the settings. PROBE is a request
 * without a question, which only asks for a cookie. The BAD_ bits mark malformed options.
 */
export function judge(k: Kernel, verdict: number, transport: number): number {
  if (verdict !== VERDICT_OK && verdict !== VERDICT_PROBE) return verdict;

  const { options, type } = k.question;
  if (options !== 0) {
    if (isStream(transport) && (options & BAD_KEEPALIVE) !== 0) return VERDICT_FORMERR;
    if ((options & BAD_COOKIE) !== 0 && areCookiesEnabled(k)) return VERDICT_FORMERR;
  }

  if (verdict === VERDICT_PROBE) return areCookiesEnabled(k) ? VERDICT_PROBE : VERDICT_FORMERR;
  if ((options & HAS_EXPIRE) !== 0 && type === TYPE_SOA && isExpireSlow(k)) return VERDICT_SLOW;
  return isTransfer(type, transport === TRANSPORT_UDP) ? VERDICT_SLOW : VERDICT_OK;
}

/** Whether the transfer thread must answer queries with the EDNS option EXPIRE. */
function isExpireSlow({ settings }: Kernel): boolean {
  return (settings.i32[SETTINGS_FLAGS >> 2]! & SETTINGS_FLAG_SLOW_EXPIRE) !== 0;
}

/**
 * Whether the keepalive option applies to the transport. HTTP has its own (RFC 7828 §3.2, RFC 8484
 * §5).
 */
function isStream(transport: number): boolean {
  return transport === TRANSPORT_TCP || transport === TRANSPORT_TLS;
}

function areCookiesEnabled({ settings }: Kernel): boolean {
  return settings.u8[SETTINGS_COOKIE_SECRET_COUNT] !== 0;
}

/**
 * Prepares `k.opt` for the answer and returns the verdict. A missing or wrong cookie may change it
 * to BADCOOKIE, and a browser's probe (`isBrowserProbe`) to SLOW.
 */
export function beginOpt(k: Kernel, slab: TableViews, slot: number, verdict: number): number {
  const { opt, question: q, settings } = k;
  const transport = slab.u8[slot + PACKET_SLOT_TRANSPORT]!;

  opt.cookie = 0;
  opt.error = verdict === VERDICT_NOTIMP ? ERROR_NOT_SUPPORTED : 0;
  opt.zone = 0;
  opt.belowAgent = 1;
  opt.stream = isStream(transport) ? 1 : 0;
  opt.encrypted = transport === TRANSPORT_TLS || transport === TRANSPORT_HTTPS ? 1 : 0;

  // The agent domain receives error reports (RFC 9567). It is configured if it is longer than the
  // root.
  const agentSize = settings.u8[SETTINGS_AGENT_SIZE]!;
  if (agentSize > 1 && verdict === VERDICT_OK) {
    noteAgent(k, agentSize);
    if (opt.belowAgent !== 0 && isBrowserProbe(k)) return VERDICT_SLOW;
  }

  if ((q.options & HAS_COOKIE) === 0 || !areCookiesEnabled(k)) return verdict;
  if (checkCookie(k, slab, slot)) return verdict;
  // A query without a question asks only for a cookie. If it has a wrong server cookie, it gets
  // BADCOOKIE (RFC 7873 §5.4).
  if (verdict === VERDICT_PROBE)
    return q.cookieSize > CLIENT_COOKIE_SIZE ? VERDICT_BADCOOKIE : verdict;

  // RFC 7873 §5.2.3: a stream proves the address as well as a cookie does.
  const demanded = (settings.i32[SETTINGS_FLAGS >> 2]! & SETTINGS_FLAG_DEMAND_COOKIE) !== 0;
  const isBad = demanded && verdict === VERDICT_OK && transport === TRANSPORT_UDP;
  return isBad ? VERDICT_BADCOOKIE : verdict;
}

/**
 * Whether the name begins with `u-`. Browsers query names such as `u-k3x9` below the agent domain
 * to reveal their resolver. The slow path records and answers these queries.
 */
function isBrowserProbe({ name: { octets } }: Kernel): boolean {
  return octets[1] === 0x75 && octets[2] === 0x2d;
}

/**
 * Whether this is a zone transfer to serve. AXFR needs a stream, but IXFR may fit a datagram
 * (RFC 1995 §4).
 */
function isTransfer(type: number, udp: boolean): boolean {
  return type === TYPE_IXFR || (type === TYPE_AXFR && !udp);
}
