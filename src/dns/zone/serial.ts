// SPDX-License-Identifier: Apache-2.0
/**
 * SOA serial number arithmetic (RFC 1982): serials wrap around at 32 bits, and the next half of the
 * circle is newer.
 *
 * RFC 1982 does not define the order of two serials that are exactly half the circle apart. Here
 * neither is newer then, so that neither side of a transfer acts on it.
 */
import { get32 } from "../protocol/sink.ts";

/** The largest step forward (RFC 1982 §3.1): 2^31 - 1. */
export const SERIAL_STEP_MAX = 0x7fff_ffff;

/** Whether `a` is newer than `b` (RFC 1982 §3.2). */
export function serialNewer(a: number, b: number): boolean {
  const ahead = (a - b) >>> 0;
  return ahead !== 0 && ahead <= SERIAL_STEP_MAX;
}

/** The serial `step` after this one (RFC 1982 §3.1). `step` is 0 to SERIAL_STEP_MAX. */
export function serialAdd(serial: number, step: number): number {
  return (serial + step) >>> 0;
}

/** Reads the serial from SOA RDATA. It is the first of the five 32-bit numbers at the end. */
export function soaSerial(rdata: Uint8Array): number {
  return get32(rdata, rdata.length - 20);
}

/** A copy of the RDATA of an SOA with another serial. */
export function soaWithSerial(rdata: Uint8Array, serial: number): Uint8Array {
  const copy = rdata.slice();
  const at = copy.length - 20;
  copy.set([serial >>> 24, (serial >>> 16) & 0xff, (serial >>> 8) & 0xff, serial & 0xff], at);
  return copy;
}
