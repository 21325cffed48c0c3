// SPDX-License-Identifier: Apache-2.0
/**
 * Recognises the addresses that no client on the Internet has. For IPv4 these are the blocks of
 * src/steering/geo/private.ts. Of its IPv6 blocks only the local ones count, because public clients
 * arrive from those of NAT64, Teredo and 6to4.
 *
 * Twin: native/src/private_address.hh.
 */

/** `first` is the first 32 bits of an address of `family` 4 or 6. */
export function isPrivateAddress(family: number, first: number): boolean {
  // fc00::/7 and fe80::/9.
  if (family !== 4) return first >>> 25 === 0x7e || first >>> 23 === 0x1fd;

  const octet = first >>> 24;
  if (octet === 0 || octet === 10 || octet === 127 || octet >= 224) return true;
  // 100.64/10, 169.254/16, 172.16/12, 192.0.0/24, 192.168/16 and 198.18/15.
  return (
    first >>> 22 === 0x191 ||
    first >>> 16 === 0xa9fe ||
    first >>> 20 === 0xac1 ||
    first >>> 8 === 0xc00000 ||
    first >>> 16 === 0xc0a8 ||
    first >>> 17 === 0x6309
  );
}

export function isLoopbackAddress(octets: Uint8Array, at: number, family: number): boolean {
  if (family === 4) return octets[at] === 127;

  for (let i = 0; i < 15; i += 1) if (octets[at + i] !== 0) return false;
  return octets[at + 15] === 1;
}
