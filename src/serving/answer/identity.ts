// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the server's identity for NSID and `id.server`. Placeholder octets (marks) in the
 * configured text are replaced by the number of the thread and the revision of its table. So one
 * can see from outside which thread has answered, and whether two servers have the same data.
 *
 * Invariants
 *   ID1  At most IDENTITY_SIZE_MAX bytes, for which OPT has room. The rest is cut off.
 *
 * RFC 5001 §3.1, RFC 4892 §3. Twin: native/src/kernel/identity.cc.
 */
import { IDENTITY_MARK_REVISION, IDENTITY_MARK_WORKER } from "../../base/layout/gen/enums.ts";
import { DIRECTORY_REVISION_LOW, SEGMENT_SIZE } from "../../base/layout/gen/table.ts";
import { IDENTITY_SIZE_MAX } from "../../base/layout/limits.ts";
import type { Kernel } from "./scratch.ts";

/**
 * Returns the size of an identity with its marks replaced. The settings hold its text at `from`,
 * and the length of that text at `sizeAt`.
 */
export function identitySize(k: Kernel, sizeAt: number, from: number): number {
  const { u8 } = k.settings;
  const count = u8[sizeAt]!;
  let size = 0;
  for (let i = 0; i < count; i += 1) {
    const octet = u8[from + i]!;
    size += isMark(octet) ? digitsOf(numberOf(k, octet)) : 1;
  }
  return Math.min(size, IDENTITY_SIZE_MAX);
}

/**
 * Writes the identity at settings offset `from` to packet offset `to`. `size` comes from
 * `identitySize`.
 */
export function putIdentity(k: Kernel, from: number, to: number, size: number): void {
  const { u8 } = k.settings;
  const { packet } = k.out;
  let written = 0;
  for (let i = from; written < size; i += 1) {
    const octet = u8[i]!;
    if (!isMark(octet)) {
      packet[to + written] = octet;
      written += 1;
      continue;
    }

    let left = numberOf(k, octet);
    const digits = digitsOf(left);
    for (let d = digits - 1; d >= 0; d -= 1) {
      if (written + d < size) packet[to + written + d] = 0x30 + (left % 10);
      left = Math.floor(left / 10);
    }
    written += digits;
  }
}

function isMark(octet: number): boolean {
  return octet === IDENTITY_MARK_WORKER || octet === IDENTITY_MARK_REVISION;
}

/**
 * The number that replaces a mark. The low half of the revision is enough, because two servers are
 * never 2^32 changes apart.
 */
function numberOf({ worker, root, table }: Kernel, mark: number): number {
  if (mark === IDENTITY_MARK_WORKER) return worker;
  return root === 0 ? 0 : table.u32[(root + SEGMENT_SIZE + DIRECTORY_REVISION_LOW) >> 2]!;
}

function digitsOf(value: number): number {
  let digits = 1;
  for (let left = value; left >= 10; left = Math.floor(left / 10)) digits += 1;
  return digits;
}
