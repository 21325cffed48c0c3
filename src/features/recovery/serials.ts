// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which SOA serials a restored or recovered server has to raise. Older data has older
 * serials, and a secondary that has seen a later serial would never transfer the zone again.
 */

import { Type } from "../../dns/protocol/iana.ts";
import { serialAdd, serialNewer, soaSerial } from "../../dns/zone/serial.ts";
import { readZone } from "../../reconciler/compile/unbuilt-zone.ts";
import { createStoredZones } from "../../reconciler/desired/stored-zones.ts";
import type { Loaded } from "../../state/config/load.ts";
import {
  computeServedSerial,
  isSignedFile,
  laterSerial,
  listFileRRsetsAt,
} from "../../state/merge/records/zone-file.ts";
import type { RaisedSerial } from "../../state/store/raise-serials.ts";
import { openStoreReader, type StoreReader } from "../../state/store/reader.ts";
import { nextCount } from "../../state/store/transaction.ts";
import {
  apexOfScope,
  NO_FILE,
  readZoneHead,
  ZONE_SCOPES,
  zoneScope,
} from "../../state/store/zone-rows.ts";
import { plainState } from "../../steering/resource/changes.ts";
import { hasOwnFile } from "../../steering/resource/roles.ts";
import { printServer, type ServerAddress } from "../../steering/resource/server-address.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { askSerials, readSavedSerials } from "./known-serials.ts";
import { listReplacedFolders } from "./state-files.ts";

export interface SerialOptions {
  /** Servers to query for the serial of each zone, besides those that the zone notifies. */
  readonly servers: readonly ServerAddress[];
  /** A number to add to every serial, for servers that cannot be queried. */
  readonly step: number;
}

export interface SerialPlan {
  readonly raises: readonly RaisedSerial[];
  readonly warnings: readonly string[];
}

/**
 * The zones of which this server is the primary, by apex. Null for one that exists only in the
 * store.
 */
type Primaries = ReadonlyMap<string, Zone | null>;

/**
 * Returns the zones whose serial must be raised. A zone gets the higher of two serials: its own
 * plus `step`, and one above the highest that is known elsewhere. Example: it would serve 100, a
 * secondary has 120, and `step` is 0. It gets 121.
 */
export async function planSerials(loaded: Loaded, options: SerialOptions): Promise<SerialPlan> {
  const reader = openStoreReader(loaded.node.stateFolder);
  try {
    const zones = listPrimaries(loaded, reader);
    const warnings: string[] = [];
    const { stateFolder } = loaded.node;
    // Add the zones of the API to the configuration. No server runs here, so there is no log and
    // nothing is served.
    const parts = { reader: () => reader, stateFolder, log: { error() {} }, served: () => [] };
    const state = plainState(createStoredZones(parts).extend(loaded.state));

    const known = await findSerials({ ...loaded, state }, zones, options.servers, warnings);

    const raises: RaisedSerial[] = [];
    for (const [apex, zone] of zones) {
      const seen = known.get(apex);
      if (seen === undefined && options.step === 0) continue;

      const { serial: served, file, obstacle } = readPresentSerial(loaded, reader, apex, zone);
      const isBehind = seen !== undefined && serialNewer(seen, served);

      if (obstacle !== "") {
        if (isBehind)
          warnings.push(
            `${apex} had the serial ${seen}, but it cannot be raised above that, because ${obstacle}`,
          );
        continue;
      }

      if (isBehind || options.step > 0) {
        // The serial 0 is avoided. `nextCount` gives the serial after its argument.
        const stepped = serialAdd(served, options.step) || 1;
        const serial = isBehind ? laterSerial(stepped, nextCount(seen)) : stepped;
        raises.push({ apex, serial, file });
      }
    }

    return { raises, warnings };
  } finally {
    reader.close();
  }
}

function listPrimaries({ state }: Loaded, reader: StoreReader): Primaries {
  const zones = new Map<string, Zone | null>();
  for (const scope of reader.scopes(ZONE_SCOPES)) {
    const apex = apexOfScope(scope);
    // A zone that was made by API has the digest `NO_FILE`.
    if (apex && readZoneHead(reader, scope).file?.digest === NO_FILE) zones.set(apex, null);
  }
  for (const zone of state.zones) if (hasOwnFile(zone)) zones.set(zone.apex, zone);
  return zones;
}

async function findSerials(
  { node, state }: Loaded,
  zones: Primaries,
  servers: readonly ServerAddress[],
  warnings: string[],
): Promise<ReadonlyMap<string, number>> {
  const known = new Map<string, number>();
  const onSerial = (apex: string, serial: number): void =>
    void known.set(apex, laterSerial(serial, known.get(apex) ?? serial));

  // Secondaries may refuse queries for a catalog zone. Its serial follows the time, so the present
  // time is used.
  for (const { apex } of state.catalogs ?? []) onSerial(apex, Math.floor(Date.now() / 1000));

  const allApexes = [...zones.keys()];
  for (const folder of listReplacedFolders(node.stateFolder)) {
    readSavedSerials(folder, allApexes, node.limits.tableMiB, onSerial);
  }

  const ask = async (server: ServerAddress, apexes: readonly string[]): Promise<void> => {
    if (await askSerials(server, apexes, onSerial)) return;
    warnings.push(`${printServer(server)} does not answer, and may have higher serials`);
  };

  const notified = state.remotes.map(({ id, addresses }) => {
    const notifying = state.zones.filter(
      ({ apex, transfer }) => zones.has(apex) && transfer.notify.includes(id),
    );
    return ask(
      addresses[0]!,
      notifying.map(({ apex }) => apex),
    );
  });
  await Promise.all([...servers.map((server) => ask(server, allApexes)), ...notified]);
  return known;
}

/**
 * Finds the serial and the file that the zone would be served with. `obstacle` is why its serial
 * cannot be raised, or "".
 */
function readPresentSerial(
  { revision }: Loaded,
  reader: StoreReader,
  apex: string,
  zone: Zone | null,
): Pick<RaisedSerial, "serial" | "file"> & { readonly obstacle: string } {
  // The head is the store's record of the zone's serial and file. Its `file` is null if the store
  // has nothing of the zone.
  const head = readZoneHead(reader, zoneScope(apex));
  const stored = { serial: head.serial, file: head.file ?? { digest: NO_FILE, serial: 0 } };
  if (zone === null) return { ...stored, obstacle: "" };

  const { zone: scanned, digest } = readZone({ apex, file: zone.file, steered: zone.steered });
  // The file has errors. The stored serial can still be raised, if there is one.
  if (scanned === null) {
    return {
      ...stored,
      obstacle: head.file ? "" : "its file has errors: correct them, and give it a higher serial",
    };
  }

  const soa = listFileRRsetsAt(scanned, scanned.value.apex).find(({ type }) => type === Type.SOA)!;
  const written = { digest, serial: soaSerial(soa.rdatas[0]!) };
  const file = revision === undefined ? written : { ...written, revision };

  if (isSignedFile(scanned)) {
    return {
      serial: file.serial,
      file,
      obstacle: "its file is signed: sign it again with a higher serial",
    };
  }

  return { serial: computeServedSerial(head, file), file, obstacle: "" };
}
