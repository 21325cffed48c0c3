// SPDX-License-Identifier: Apache-2.0
/**
 * Decides whether the server is alive (`/healthz`) and ready for traffic (`/readyz`), and lists its
 * warnings about the served data. A reader is a thread that answers queries from the table, and the
 * epoch counts the updates of that table.
 */

import { CONTROL_BLOCK_SIZE, READER_SIZE, READER_STATE } from "../../base/layout/gen/control.ts";
import { READER_STATE_SERVING } from "../../base/layout/gen/enums.ts";
import { JOINING, ONLY_SAVED, refusedText } from "../../reconciler/desired/unserved-text.ts";
import { listRefusedFiles, refusedFileWarnings } from "../../reconciler/reload/refused-files.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { countZonesByState } from "../../reconciler/service-host/zone-counts.ts";
import type { Memory } from "../../runtime/dataplane/memory.ts";
import type { ThreadReport } from "../../runtime/dataplane/threads.ts";
import { currentEpoch, OFFLINE, observedBy } from "../../serving/table/publish.ts";
import type { Condition } from "../../state/documents/documents.ts";
import { listPlaceWarnings } from "../../steering/planning/places.ts";

function reasonsToCondition(reasons: readonly string[]): Condition {
  return { ok: reasons.length === 0, reasons };
}

function readerState(memory: Memory, reader: number): number {
  return Atomics.load(
    memory.control,
    (CONTROL_BLOCK_SIZE + reader * READER_SIZE + READER_STATE) >> 2,
  );
}

/** One reader with sockets is enough: the restart of a thread is no reason to restart the process. */
export function checkLiveness({ memory, data }: Pick<Host, "memory" | "data">): Condition {
  const serving = data.readers.filter(
    ({ reader }) => readerState(memory, reader) === READER_STATE_SERVING,
  );
  return reasonsToCondition(serving.length > 0 ? [] : ["no thread has opened its sockets"]);
}

/** How many epochs an awake reader may be behind before the node takes no more traffic. */
const EPOCH_LAG_MAX = 8;

/** `unserved`: why zones are not ready, or null. */
export function checkReadiness(
  host: Pick<Host, "memory" | "data" | "services">,
  threads: readonly ThreadReport[],
  unserved: string | null,
): Condition {
  const warnings = [...host.services.warnings()];
  if (threads.some(({ name, state }) => name === "raft" && state === "restarting")) {
    warnings.push("the cluster thread raft is being restarted: see azimuth fleet");
  }
  return { ...reasonsToCondition(listReasonsNotReady(host, threads, unserved)), warnings };
}

export function listReasonsNotReady(
  { memory, data }: Pick<Host, "memory" | "data">,
  threads: readonly ThreadReport[],
  unserved: string | null,
): readonly string[] {
  const reasons = unserved === null ? [] : [unserved];

  const epoch = currentEpoch(memory.control);
  for (const { name, reader } of data.readers) {
    if (readerState(memory, reader) !== READER_STATE_SERVING)
      reasons.push(`thread ${name} is not answering queries`);
    const observed = observedBy(memory.control, reader);
    if (observed !== OFFLINE && epoch - observed > EPOCH_LAG_MAX) {
      reasons.push(`thread ${name} may hang: it is ${epoch - observed} table updates behind`);
    }
  }

  for (const { name, state } of threads) {
    // Answers do not need the cluster, and its failure may be the same on all servers.
    if (state === "restarting" && name !== "raft") reasons.push(`${name} is being restarted`);
  }
  return reasons;
}

const UNREADABLE =
  "changes are refused and the last state is served, since the store cannot be read";

/**
 * Lists warnings that less or older data is served than was configured, or that data would be lost
 * in a restart.
 */
export function listDataWarnings(
  host: Pick<Host, "loop" | "configuration" | "unsaved" | "store" | "joining">,
): readonly string[] {
  const { core } = host.loop;
  const { state } = host.configuration;
  const unsaved = host.unsaved();
  const unreadable = host.store.trouble();
  const { failed, stale, saved } = countZonesByState(host.loop);

  return [
    ...(unreadable === "" ? [] : [`${UNREADABLE}: ${unreadable}`]),
    ...(host.joining.isHolding() ? [JOINING] : []),
    ...(state.isRefused ? [refusedText(state.isConfigured)] : []),
    ...(failed > 0 ? [`zones without data, which get SERVFAIL: ${failed}`] : []),
    ...(stale > 0 ? [`zones that are served in an older version: ${stale}`] : []),
    ...(saved > 0
      ? [
          `zones that are still being compiled, and are served from the saved table meanwhile: ${saved}`,
        ]
      : []),
    ...(core.refusal.length > 0
      ? [
          "some changes are not served, because the new table could not be published: see azimuth status",
        ]
      : []),
    ...(unsaved === null ? [] : [`the table could not be saved: ${unsaved}`]),
    ...refusedFileWarnings(listRefusedFiles(state, core)),
    ...(state.isConfigured || state.isRefused || state.isHeld ? [] : [ONLY_SAVED]),
    ...listPlaceWarnings(core),
  ];
}
