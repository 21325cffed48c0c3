// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the addresses of peers from the text that Node.js gives into the octets that the kernels
 * read. It also has the types of bound and listening addresses.
 *
 * The strict parser of src/steering/geo/prefix.ts is not used, because this runs for every packet
 * and should allocate little. It trusts its input, which comes from the runtime and never from an
 * operator.
 */

/**
 * Writes the address as 4 or 16 octets to `out` at `at`, and returns its family. An IPv4-mapped
 * IPv6 address stays IPv6, because the kernel extracts embedded addresses itself. A zone index
 * (`%eth0`) is ignored.
 */
export function writeAddress(text: string, out: Uint8Array, at: number): 4 | 6 {
  const size = text.length;
  let value = 0;
  let octet = 0;
  for (let i = 0; i < size; i += 1) {
    const c = text.charCodeAt(i);
    if (c === 0x2e) {
      out[at + octet] = value;
      octet += 1;
      value = 0;
    } else if (c >= 0x30 && c <= 0x39) value = value * 10 + c - 0x30;
    else return writeV6(text, out, at);
  }

  if (octet !== 3) return writeV6(text, out, at);
  out[at + 3] = value;
  return 4;
}

function writeV6(text: string, out: Uint8Array, at: number): 6 {
  let octets = 0;
  // The number of octets before `::`, or -1 without one.
  let gap = -1;
  let value = 0;
  let digits = 0;
  let groupStart = 0;
  const size = text.length;

  for (let i = 0; i <= size && octets < 16; i += 1) {
    // The end of the text counts as `%`, which also ends an address.
    const c = i < size ? text.charCodeAt(i) : 0x25;
    if (c === 0x3a || c === 0x25) {
      if (digits > 0) {
        out[at + octets] = value >> 8;
        out[at + octets + 1] = value & 0xff;
        octets += 2;
        value = 0;
        digits = 0;
      }
      if (c === 0x25) break;
      if (text.charCodeAt(i + 1) === 0x3a) gap = octets;
      groupStart = i + 1;
    } else if (c === 0x2e) {
      writeAddress(sliceDottedQuad(text, groupStart), out, at + octets);
      octets += 4;
      break;
    } else {
      value = (value << 4) | (c <= 0x39 ? c - 0x30 : (c | 0x20) - 0x57);
      digits += 1;
    }
  }

  if (gap >= 0) expandGap(out, at, gap, octets);
  return 6;
}

function sliceDottedQuad(text: string, from: number): string {
  const zone = text.indexOf("%");
  return text.slice(from, zone < 0 ? undefined : zone);
}

function expandGap(out: Uint8Array, at: number, gap: number, octets: number): void {
  const moved = octets - gap;
  out.copyWithin(at + 16 - moved, at + gap, at + octets);
  out.fill(0, at + gap, at + 16 - moved);
}

export function includesAddress(
  list: readonly BoundAddress[],
  { host, port }: BoundAddress,
): boolean {
  return list.some((bound) => bound.host === host && bound.port === port);
}

/** Whether it is a link-local address with its interface, such as `fe80::53%eth0`. */
export function hasInterface({ host }: Pick<BoundAddress, "host">): boolean {
  return host.includes("%");
}

export interface BoundAddress {
  readonly host: string;
  readonly port: number;
}

export interface ListenAddress {
  readonly host: string;
  readonly port: number;
  readonly family: 4 | 6;
  /**
   * A socket that another process has bound to this address. It is taken over instead of binding a
   * new one.
   */
  readonly descriptor?: number;
  /** For TLS and HTTPS: connections come from load balancers, with a PROXY header. */
  readonly isProxied?: true;
}
