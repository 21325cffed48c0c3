// SPDX-License-Identifier: Apache-2.0
/** Describes what a secondary has answered when it was asked for its serial, for `zone status` and troubles. */
import { serialNewer } from "../../dns/zone/serial.ts";

interface Answer {
  readonly serial: number | null;
  readonly error: string | null;
}

/** Returns a text such as `serial 5 instead of 7`, followed by the error if there is one. */
export function describeSecondaryAnswer({ serial, error }: Answer, ours: number): string {
  const parts = serial === null ? [] : [compareSerialText(serial, ours)];
  return [...parts, ...(error === null ? [] : [error])].join("; ");
}

function compareSerialText(serial: number, ours: number): string {
  if (serial === ours) return `serial ${serial}`;
  return serialNewer(serial, ours)
    ? `serial ${serial}, which is ahead of ${ours}, so it transfers nothing`
    : `serial ${serial} instead of ${ours}`;
}
