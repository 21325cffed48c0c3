// SPDX-License-Identifier: Apache-2.0
/**
 * Prevents the SOA serial of a zone from decreasing with the next revision of a cluster, as it
 * would with a rollback.
 *
 * Once the store has the serial of a zone, every server serves a changed file with a higher serial
 * (src/state/merge/records). So if the new file does not raise the serial, the serial that
 * is served now is "pinned": written to the store before the revision is made. For example, 7 is
 * served and a rollback brings a file with 5. With 7 pinned, that file is served with a serial
 * above 7. A cluster whose files always raise their serials needs no store.
 *
 * A zone that is already in the store is always pinned again, which updates its rows for the
 * revision in force. Otherwise two revisions in quick succession would get the same serial, and a
 * rollback would bring overridden records back.
 */
import { setTimeout as pause, setImmediate as turn } from "node:timers/promises";
import { reasonOf } from "../../../base/common/reason.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { nameFromText } from "../../../dns/protocol/names.ts";
import { pushPieces } from "../../../dns/zone/chunks.ts";
import { recordRdata, recordType } from "../../../dns/zone/records.ts";
import { createScanner } from "../../../dns/zone/scan.ts";
import { serialNewer, soaSerial } from "../../../dns/zone/serial.ts";
import type { Host } from "../../../reconciler/service-host/service.ts";
import type { RevisionProposed } from "../../../runtime/threads/cluster-messages.ts";
import { SHARED_CONFIG_NAME } from "../../../state/revision/revision.ts";
import { readZoneHead, zoneScope } from "../../../state/store/zone-rows.ts";
import {
  type ChangedZone,
  listChangedZones,
  listPresentZonePaths,
  loadNextConfig,
} from "./changed-zones.ts";

/** How long to wait until this server serves the revision in force. Milliseconds. */
const SERVED_MS_MAX = 20_000;
const POLL_MS = 20;
const ZONES_AT_ONCE = 100;
/** The limit in bytes for the records at the beginning of a file, which a $GENERATE can inflate. */
const SCAN_SIZE_MAX = 64 * 1024;

/**
 * Pins the serials for a proposed revision, and replies to the cluster thread, with a refusal if a
 * pin has failed. Never rejects.
 */
export async function keepSerials(host: Host, proposal: RevisionProposed): Promise<void> {
  let refusal = "";
  try {
    const { state } = host.configuration;
    // `base` is the revision in force in the cluster. This server must have loaded it, to compare
    // serials with it.
    await waitWhile(() => (state.loaded.revision ?? 0) < proposal.base && !state.isRefused);

    const zones = await listProposedZones(host, proposal);
    for (let offset = 0; offset < zones.length && refusal === ""; offset += ZONES_AT_ONCE) {
      // Each pin gives a reason for a refusal, or "". A zone needs no pin if it loses its file, or
      // is not served. `changes` gives the digest of its new file, and `heads` the first bytes for
      // that digest.
      const pins = zones.slice(offset, offset + ZONES_AT_ONCE).map(({ apex, path }) => {
        if (path === null || !host.loop.core.zones.get(apex)?.inForce) return "";
        return pinSerial(host, apex, proposal.heads.get(proposal.changes.get(path) ?? ""));
      });
      refusal = (await Promise.all(pins)).find((reason) => reason !== "") ?? "";
      await turn();
    }
  } catch (error) {
    host.log.error(
      { reason: reasonOf(error) },
      "serials could not be checked, and may decrease with the next revision",
    );
  }

  host.post({ kind: "revision-prepared", id: proposal.id, refusal });
}

async function waitWhile(mustWait: () => boolean): Promise<void> {
  const until = performance.now() + SERVED_MS_MAX;
  while (mustWait() && performance.now() < until) await pause(POLL_MS);
}

/**
 * Lists the zones whose file changes. The new configuration is read only if a zone may have moved
 * to a file with another name.
 */
async function listProposedZones(
  host: Host,
  { changes, heads }: RevisionProposed,
): Promise<readonly ChangedZone[]> {
  // `changes` has the digests of changed files by path, and `heads` their beginnings by digest. The
  // configuration is complete there. `text` is undefined if it is unchanged.
  const text = heads.get(changes.get(SHARED_CONFIG_NAME) ?? "");
  const paths = text === undefined ? [] : [...listPresentZonePaths(host).values()];
  // A zone may have moved if the configuration changes, and a zone file is removed (null) or is
  // shared by several zones.
  const mayHaveMoved =
    paths.some((path) => changes.get(path) === null) || new Set(paths).size < paths.length;

  if (!mayHaveMoved) return listChangedZones(host, changes, null);
  return listChangedZones(
    host,
    changes,
    (await loadNextConfig(host, { changes, text: text! })).next,
  );
}

/**
 * Writes the zone's serial to the store if necessary. Returns why the revision must be refused for
 * now, or "". `fileStart` is the beginning of the new file, if the file has changed.
 */
async function pinSerial(
  host: Host,
  apex: string,
  fileStart: Uint8Array | undefined,
): Promise<string> {
  const { store, loop, transfer, log } = host;
  const isStored = (): boolean => readZoneHead(store.reader, zoneScope(apex)).file !== null;
  const { compiling, waiting } = loop.core.zones;
  // The served serial is not final while the zone is compiled. A zone in the store needs no wait.
  await waitWhile(() => (compiling.has(apex) || waiting.has(apex)) && !isStored());

  const serial = fileStart === undefined ? null : readSerial(apex, fileStart);
  const servedSerial = loop.signing.sourceSerial(apex) ?? 0;
  const isRaised = serial !== null && serialNewer(serial, servedSerial);
  if (isRaised && !isStored()) return "";

  // An empty change. With `pin` it writes the serial in force to the store.
  const change = { serial: null, sets: [], records: [], by: "a revision", pin: true } as const;
  const { outcome, reason } = await transfer.change(apex, change);
  // A failed pin does no harm if the store's rows already belong to the served file, or if the new
  // file raises the serial.
  const areRowsCurrent = isStored() && !loop.rows.unsettled.has(apex);
  if (outcome === "done" || areRowsCurrent || isRaised) return "";

  // The pin has failed. If the zone is loaded without errors and the failure is temporary (the
  // outcome is not "refused"), the revision is refused, so that it can be tried again. Otherwise
  // there is only a warning: a zone with an error cannot be changed, and this revision may be its
  // repair.
  if (outcome !== "refused" && loop.core.zones.get(apex)?.phase === "loaded") {
    return `the serial of ${apex} would not rise, and cannot be raised now: ${reason}. Try again, or raise it in the file`;
  }

  log.warn(
    { zone: apex, reason },
    "the serial does not rise with the next revision, so secondaries may miss its changes",
  );
  return "";
}

/**
 * Reads the serial from the complete lines at the beginning of a zone file. Returns null if they
 * have no SOA.
 */
function readSerial(apex: string, fileStart: Uint8Array): number | null {
  const scanner = createScanner({ apex: nameFromText(apex)!, file: apex, sizeMax: SCAN_SIZE_MAX });
  // Scan up to the last line feed (0x0a), because the bytes may end within a line.
  pushPieces(scanner, fileStart, 0, fileStart.lastIndexOf(0x0a) + 1);
  const { value } = scanner.end();

  for (let record = 0; record < value.recordCount; record += 1) {
    if (recordType(value, record) === Type.SOA) return soaSerial(recordRdata(value, record));
  }
  return null;
}
