// SPDX-License-Identifier: Apache-2.0
/**
 * Replaces `ipv4hint=auto` and `ipv6hint=auto` in SVCB and HTTPS records with the addresses of the
 * target. Queries get them filled in when answered; this is for transfers and signatures.
 */
import { Type } from "./iana.ts";
import { concat } from "./message.ts";
import { lowerName, nameSize } from "./names.ts";
import { get16 } from "./sink.ts";
import { isAutoHint, iterateSvcParams, KEY_IPV4HINT } from "./svcb.ts";

/**
 * Returns well-formed SVCB or HTTPS RDATA with its automatic hints filled in. `findAddresses` gets
 * the target in lower case, and A or AAAA. If it returns null, the parameter is left out, since it
 * cannot be empty (RFC 9460 §7.3).
 */
export function fillHints(
  owner: Uint8Array,
  rdata: Uint8Array,
  findAddresses: (target: Uint8Array, type: number) => readonly Uint8Array[] | null,
): Uint8Array {
  const targetEnd = 2 + nameSize(rdata, 2, rdata.length);
  const target = rdata[2] === 0 ? owner : lowerName(rdata.subarray(2, targetEnd));
  const parts = [rdata.subarray(0, targetEnd)];

  for (const { key, at, size } of iterateSvcParams(rdata)) {
    if (!isAutoHint(key, size)) {
      parts.push(rdata.subarray(at, at + 4 + size));
      continue;
    }

    const type = key === KEY_IPV4HINT ? Type.A : Type.AAAA;
    // AliasMode has no parameters (RFC 9460 §2.4.2).
    const addresses = get16(rdata, 0) === 0 ? null : findAddresses(target, type);
    if (addresses === null) continue;
    const value = concat(addresses);
    parts.push(Uint8Array.of(key >> 8, key, value.length >> 8, value.length), value);
  }
  return concat(parts);
}
