// SPDX-License-Identifier: Apache-2.0
/** A store in memory that several servers share, with a monotonic clock that the test moves. */

import type { ControlStore, StoreChanges } from "../../../src/reconciler/desired/store.ts";
import type { LeaseHost } from "../../../src/reconciler/service-host/leases.ts";
import { createLog } from "../../../src/runtime/telemetry/log.ts";
import type { Row } from "../../../src/state/store/transaction.ts";

export function createLeaseWorld(setUnixMs: (unixMs: number) => void) {
  const rows = new Map<string, Row>();
  const commit: ControlStore["commit"] = async (prepare) => {
    if (!world.isWritable) return { kind: "unavailable", reason: "no majority" };
    const prepared = await prepare();
    if ("declined" in prepared) return { kind: "declined", value: prepared.declined };
    const version = ++world.transactions;
    const changes = prepared.transaction.writes.map((one) => ({ ...one, version }) as Row);
    for (const row of changes) rows.set(row.key, row);
    for (const onStore of world.readers) onStore(changes);
    return { kind: "done", version, counters: [], unserved: [] };
  };
  const list = (scope?: string) =>
    [...rows.values()].filter((row) => row.value !== null && row.scope === (scope ?? row.scope));
  const store = { commit, poll() {}, reader: { list } } as unknown as ControlStore;
  const log = createLog({ thread: "control", level: "silent" });
  let [now, skewMs] = [0, 0];
  const world = {
    host: { store, log, now: () => now, isFollower: false } as LeaseHost,
    readers: [] as ((changes: StoreChanges) => void)[],
    transactions: 0,
    isWritable: true,
    keys: () => list().map(({ key }) => key),
    /** `setMs`: the system clock is also set by so much. */
    pass(ms: number, setMs = 0): void {
      now += ms;
      skewMs += setMs;
      setUnixMs(1e12 + now + skewMs);
    },
  };
  world.pass(0);
  return world;
}
