// SPDX-License-Identifier: Apache-2.0
/**
 * Checks a value of a MaxMind database before it is decoded, and refuses invalid ones.
 *
 * With pointers, a value can contain another one twice, which contains a third one twice: forty
 * levels expand to a terabyte. A value can even contain itself. The decoder would follow all of
 * them. So each step of decoding is counted here first, against a budget for one value and one for
 * the whole file.
 *
 *   control octet: type (3 bits) | size (5 bits); type 0 means that the next octet is type − 7
 *
 * MaxMind DB file format 2.0, "Data Section".
 */

/** The marker before the metadata: "\xab\xcd\xefMaxMind.com". */
const MARKER = Uint8Array.of(
  0xab,
  0xcd,
  0xef,
  0x4d,
  0x61,
  0x78,
  0x4d,
  0x69,
  0x6e,
  0x64,
  0x2e,
  0x63,
  0x6f,
  0x6d,
);

export const MARKER_SIZE = MARKER.length;

/** A city record with names in eight languages has a few hundred parts. */
const VALUE_STEPS_MAX = 10_000;
/** Most levels of containers and pointers in one value. */
const DEPTH_MAX = 24;
/**
 * The budget of a file is this many steps per octet, plus STEPS_FREE. Real city databases need less
 * than one.
 */
const STEPS_PER_OCTET = 4;
const STEPS_FREE = 1_000_000;

export const types = {
  POINTER: 1,
  STRING: 2,
  DOUBLE: 3,
  BYTES: 4,
  UINT16: 5,
  UINT32: 6,
  MAP: 7,
  INT32: 8,
  UINT64: 9,
  UINT128: 10,
  ARRAY: 11,
  BOOLEAN: 14,
  FLOAT: 15,
} as const;

/** The valid sizes of each type of number, in octets. */
const numberSizes: ReadonlyMap<number, readonly [least: number, most: number]> = new Map([
  [types.DOUBLE, [8, 8]],
  [types.FLOAT, [4, 4]],
  [types.UINT16, [0, 2]],
  [types.UINT32, [0, 4]],
  [types.INT32, [0, 4]],
  [types.UINT64, [0, 8]],
  [types.UINT128, [0, 16]],
]);

export interface Guard {
  readonly octets: Uint8Array;
  /** No value may extend beyond this offset. */
  readonly end: number;
  /** Steps left for all values together. */
  fileSteps: number;
  /** Steps left for the current value. */
  valueSteps: number;
}

export function createGuard(octets: Uint8Array, end: number): Guard {
  const fileSteps = octets.length * STEPS_PER_OCTET + STEPS_FREE;
  return { octets, end, fileSteps, valueSteps: 0 };
}

/**
 * Returns the offset of the last metadata marker, or −1. It searches exactly as the library
 * `maxmind` does, which does not retry an octet that broke a match, because both must find the same
 * metadata.
 */
export function findMetadataMarker(octets: Uint8Array): number {
  let matched = 0;
  // Scans backwards, and matches the marker from its last octet. A mismatch resets `matched` to 0.
  for (let offset = octets.length - 2; offset >= 0; offset -= 1) {
    matched += octets[offset] === MARKER[MARKER_SIZE - 1 - matched] ? 1 : -matched;
    if (matched === MARKER_SIZE) return offset;
  }
  return -1;
}

/**
 * Whether the value at `offset` is valid and within the budgets. Pointers are relative to `base`.
 */
export function isSound(guard: Guard, offset: number, base: number): boolean {
  guard.valueSteps = Math.min(VALUE_STEPS_MAX, guard.fileSteps);
  const stepsBefore = guard.valueSteps;
  const sound = skipValue(guard, offset, base, 0) >= 0;
  guard.fileSteps -= stepsBefore - guard.valueSteps;
  return sound;
}

/**
 * Returns the offset at which the value ends, or −1 if it is invalid or exceeds a budget. It
 * recurses into the items of containers and the targets of pointers. Each call costs a step, so the
 * recursion ends.
 */
function skipValue(guard: Guard, offset: number, base: number, depth: number): number {
  const { octets, end } = guard;
  guard.valueSteps -= 1;
  if (guard.valueSteps < 0 || depth > DEPTH_MAX || offset >= end) return -1;

  const control = octets[offset]!;
  let type = control >>> 5;
  let next = offset + 1;
  if (type === types.POINTER) return skipPointer(guard, control, next, base, depth);
  if (type === 0) {
    if (next >= end) return -1;
    type = octets[next]! + 7;
    next += 1;
  }

  let size = control & 0x1f;
  // The sizes 29, 30 and 31 mean that 1, 2 or 3 further octets hold the size.
  if (size >= 29) {
    const extraOctets = size - 28;
    if (next + extraOctets > end) return -1;
    // Each range begins where the previous one ends: 285 = 29 + 2^8, and 65821 = 285 + 2^16.
    const sizeBase = size === 29 ? 29 : size === 30 ? 285 : 65821;
    size = sizeBase + readUint(octets, next, extraOctets);
    next += extraOctets;
  }

  if (isContainer(type)) {
    return skipContainerItems(guard, next, type === types.MAP, size, base, depth);
  }
  // A boolean has its value in the size field, and no further octets.
  if (type === types.BOOLEAN) return size <= 1 ? next : -1;
  if (type === types.STRING || type === types.BYTES) {
    // Long data costs one more step for each 16 octets.
    guard.valueSteps -= size >>> 4;
    return next + size <= end ? next + size : -1;
  }

  const bounds = numberSizes.get(type);
  if (bounds === undefined || size < bounds[0] || size > bounds[1]) return -1;
  return next + size <= end ? next + size : -1;
}

/** Like `skipValue`, for the `count` items of an array, or pairs of key and value of a map. */
function skipContainerItems(
  guard: Guard,
  offset: number,
  isMap: boolean,
  count: number,
  base: number,
  depth: number,
): number {
  let next = offset;
  for (let i = 0; i < count; i += 1) {
    if (isMap) {
      if (!isKey(guard, next, base)) return -1;
      next = skipValue(guard, next, base, depth + 1);
      if (next < 0) return -1;
    }
    next = skipValue(guard, next, base, depth + 1);
    if (next < 0) return -1;
  }
  return next;
}

/** Keys are strings, or pointers to strings. */
function isKey(guard: Guard, offset: number, base: number): boolean {
  if (offset >= guard.end) return false;
  const control = guard.octets[offset]!;
  // The top 3 bits of a control octet are the type.
  if (control >>> 5 !== types.POINTER) return control >>> 5 === types.STRING;
  const target = pointerTarget(guard.octets, control, offset + 1, base);
  return target < guard.end && guard.octets[target]! >>> 5 === types.STRING;
}

/** Checks the target of a pointer. Returns the offset behind the pointer itself, or −1. */
function skipPointer(
  guard: Guard,
  control: number,
  offset: number,
  base: number,
  depth: number,
): number {
  const next = offset + ((control >>> 3) & 3) + 1;
  if (next > guard.end) return -1;
  const target = pointerTarget(guard.octets, control, offset, base);
  return skipValue(guard, target, base, depth + 1) < 0 ? -1 : next;
}

/**
 * Returns the target of a pointer whose octets after `control` begin at `offset`. The ranges of
 * pointers of 1, 2 and 3 octets follow each other. A record has dozens of pointers, so the cases
 * are written out for speed. Octets beyond the end of the file count as 0.
 */
export function pointerTarget(
  octets: Uint8Array,
  control: number,
  offset: number,
  base: number,
): number {
  // The control octet is `001ssvvv`: ss + 1 octets follow, and vvv are the top bits of the value,
  // unless 4 follow. The ranges begin at 0, at 2048 = 2^11, and at 526336 = 2^11 + 2^19.
  const top = control & 7;
  switch ((control >>> 3) & 3) {
    case 0:
      return base + ((top << 8) | octets[offset]!);
    case 1:
      return base + 2048 + ((top << 16) | (octets[offset]! << 8) | octets[offset + 1]!);
    case 2:
      return (
        base +
        526336 +
        ((top << 24) | (octets[offset]! << 16) | (octets[offset + 1]! << 8) | octets[offset + 2]!)
      );
    default:
      return base + readUint(octets, offset, 4);
  }
}

export function isContainer(type: number): boolean {
  return type === types.MAP || type === types.ARRAY;
}

/** Reads a big-endian number of `size` octets. */
export function readUint(octets: Uint8Array, offset: number, size: number): number {
  let value = 0;
  for (let i = 0; i < size; i += 1) value = value * 256 + (octets[offset + i] ?? 0);
  return value;
}
