// SPDX-License-Identifier: Apache-2.0
/** Collects the records of a whole zone as they arrive, in wire form (src/dns/zone/wire-zone.ts). */

import { FILE_SIZE_MAX } from "../../base/system/file.ts";
import { collectIfLarge } from "../../base/system/garbage.ts";
import type { ReadRun } from "../../dns/protocol/message.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { createWire, putWireRecord, putWireRRsets, wireOf } from "../../dns/zone/wire-zone.ts";
import { HELPER_SIZE_MIN } from "../../reconciler/compile/pool.ts";
import { allocateWire } from "../../reconciler/compile/saved-reading.ts";
import { readNativeRun } from "../../runtime/dataplane/native-runs.ts";
import { currentAddon } from "../../runtime/dataplane/native-sources.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import type { TransferRecord } from "../../serving/transfer/receive.ts";
import { createZoneVersion, type ZoneVersion } from "../../state/store/saved-zones.ts";

/**
 * A call of the addon costs about as much as one record. So if two runs in a row have fewer than
 * RUN_MIN records together, as in a signed zone, the addon is skipped for the next PAUSE_RECORDS
 * records.
 */
const RUN_MIN = 2;
const PAUSE_RECORDS = 32;

/**
 * A large zone is written straight into the shared memory from which it is compiled. That grows by a large factor,
 * because only written pages cost anything. SPARE_SIZE takes any message, so the sink need not grow by itself.
 */
const GROWTH = 4;
const SPARE_SIZE = 1024 * 1024;

export class WholeZone {
  readonly #context: Pick<TransferContext, "report">;
  readonly #sink = createWire();
  #isLarge = false;
  #count = 0;
  #nextRunAt = 0;
  #lastRunSize = 0;

  constructor(context: Pick<TransferContext, "report">) {
    this.#context = context;
  }

  /** The octets so far. */
  get size(): number {
    return this.#sink.at;
  }

  write(record: TransferRecord): void {
    this.#count += 1;
    putWireRecord(this.#sink, record);
    this.#noteGrowth();
  }

  writeRRsets(rrsets: Iterable<RRset>): void {
    putWireRRsets(this.#sink, rrsets);
    this.#noteGrowth();
  }

  /**
   * Does the work of `write` for a run of consecutive ordinary records, in the native addon and
   * straight from their message.
   */
  readonly readRun: ReadRun = (message, offset, countMax) => {
    const addon = this.#count < this.#nextRunAt ? null : currentAddon();
    if (addon === null) return { count: 0, end: offset };

    const run = readNativeRun(addon, this.#sink, message, offset, countMax);
    this.#count += run.count;
    if (run.count + this.#lastRunSize < RUN_MIN) this.#nextRunAt = this.#count + PAUSE_RECORDS;
    this.#lastRunSize = run.count;
    this.#noteGrowth();
    return run;
  };

  end(): ZoneVersion {
    if (!(this.#sink.octets.buffer instanceof SharedArrayBuffer)) this.#moveToRoom(this.size);
    collectIfLarge(this.size);
    return createZoneVersion(wireOf(this.#sink));
  }

  #moveToRoom(size: number): void {
    const octets = allocateWire(size);
    octets.set(wireOf(this.#sink));
    this.#sink.octets = octets;
  }

  #noteGrowth(): void {
    if (this.size > FILE_SIZE_MAX) throw new Error(`the zone has more than ${FILE_SIZE_MAX} bytes`);
    if (this.size < HELPER_SIZE_MIN) return;

    if (!this.#isLarge) this.#context.report({ kind: "receiving-large" });
    this.#isLarge = true;
    if (this.size + SPARE_SIZE > this.#sink.octets.length)
      this.#moveToRoom(Math.min(GROWTH * this.size, FILE_SIZE_MAX + SPARE_SIZE));
  }
}
