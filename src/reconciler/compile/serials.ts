// SPDX-License-Identifier: Apache-2.0
/** Finds a new version of a zone that secondaries would not fetch, because its serial has not risen. */
import { serialNewer } from "../../dns/zone/serial.ts";
import { type ReadyZone, shardDigestsOf } from "../../serving/table/packed-zone.ts";

/** The previous version of a zone, which is in force or about to be. */
export interface ZoneVersion {
  readonly serial: number;
  /** The digests of its shards. Equal digests mean equal records. */
  readonly digests: Uint8Array;
}

export function lacksNewSerial(before: ZoneVersion, built: ReadyZone): boolean {
  if (serialNewer(built.serial, before.serial)) return false;
  return Buffer.compare(before.digests, shardDigestsOf(built)) !== 0;
}
