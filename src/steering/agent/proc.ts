// SPDX-License-Identifier: Apache-2.0
/**
 * Parses the machine's processor, memory, traffic and connection figures from the text files in
 * /proc. sampler.ts reads the files, so there is no I/O here.
 */

/** Processor time since the start of the machine, in ticks. */
export interface CpuTimes {
  readonly busy: number;
  readonly total: number;
}

/** Parses the first line of /proc/stat. Null if it is missing. */
export function parseCpuTimes(stat: string): CpuTimes | null {
  const fields = /^cpu +([\d ]+)/.exec(stat)?.[1]?.trim().split(/ +/).map(Number) ?? [];
  // The fields are user, nice, system, idle, iowait, irq, softirq, steal. Guest time is part of
  // `user`.
  const times = fields.slice(0, 8);
  if (times.length < 4) return null;
  const total = times.reduce((sum, ticks) => sum + ticks, 0);
  return { busy: total - times[3]! - (times[4] ?? 0), total };
}

/**
 * The share of processor time that was used between two samples, 0 to 1. Null if no time has
 * passed.
 */
export function cpuShare(before: CpuTimes, after: CpuTimes): number | null {
  const total = after.total - before.total;
  return total <= 0 ? null : Math.min(1, Math.max(0, (after.busy - before.busy) / total));
}

/** The share of memory that is not available to programs, 0 to 1, from /proc/meminfo. */
export function memoryShare(meminfo: string): number | null {
  const kibOf = (name: string) =>
    Number(new RegExp(`^${name}: +(\\d+) kB`, "m").exec(meminfo)?.[1]);
  const share = 1 - kibOf("MemAvailable") / kibOf("MemTotal");
  return Number.isNaN(share) ? null : share;
}

/** Octets that each interface has received and sent, from /proc/net/dev. */
export function parseInterfaceTraffic(
  dev: string,
): ReadonlyMap<string, { readonly received: number; readonly sent: number }> {
  const rows = new Map<string, { readonly received: number; readonly sent: number }>();
  for (const [, name, numbers] of dev.matchAll(/^ *([^\s:]+): *([\d ]+)$/gm)) {
    const fields = numbers!.trim().split(/ +/).map(Number);
    rows.set(name!, { received: fields[0] ?? 0, sent: fields[8] ?? 0 });
  }
  return rows;
}

const LINE_END = 0x0a;
const SPACE = 0x20;
const COLON = 0x3a;
const ZERO = 0x30;
const ONE = 0x31;

/** Counts lines of /proc/net/tcp, which is read in chunks. */
export interface ConnectionCounter {
  /**
   * Counts the complete lines in the first `size` octets. Moves an incomplete last line to the
   * start of the buffer, and returns its length; the caller appends the next chunk to it.
   */
  take(octets: Uint8Array, size: number): number;
  readonly count: () => number;
}

/**
 * Counts the established connections to these local ports. It works on octets and builds no
 * strings, because a busy edge server has a hundred thousand lines, 15 MB of text.
 */
export function countConnections(ports: ReadonlySet<number>): ConnectionCounter {
  let count = 0;
  return {
    count: () => count,
    take(octets, size) {
      let start = 0;
      for (;;) {
        const end = octets.indexOf(LINE_END, start);
        if (end < 0 || end >= size) break;
        if (isEstablished(octets, start, end, ports)) count += 1;
        start = end + 1;
      }
      octets.copyWithin(0, start, size);
      return size - start;
    },
  };
}

/**
 * A line is `0: 0100007F:0050 0200007F:C350 01 …`: number, local address, remote address, state.
 * Ports are hexadecimal, and state 01 is ESTABLISHED.
 */
function isEstablished(
  octets: Uint8Array,
  start: number,
  end: number,
  ports: ReadonlySet<number>,
): boolean {
  const local = octets.indexOf(COLON, start) + 2;
  const portAt = octets.indexOf(COLON, local) + 1;
  const remote = octets.indexOf(SPACE, portAt) + 1;
  const state = octets.indexOf(SPACE, remote) + 1;

  // The heading has no such fields.
  if (local < 2 || portAt === 0 || remote !== portAt + 5 || state === 0 || state + 2 > end)
    return false;
  if (octets[state] !== ZERO || octets[state + 1] !== ONE) return false;

  let port = 0;
  for (let offset = portAt; offset < portAt + 4; offset += 1) {
    const digit = octets[offset]! - ZERO;
    port = port * 16 + (digit > 9 ? digit - 7 : digit);
  }
  return ports.has(port);
}
