// SPDX-License-Identifier: Apache-2.0
/**
 * Formats 1 and 2 keep the changes by UPDATE and API in a journal for each zone, and the expiry of
 * ACME challenges in a file. This step puts both into the store.
 *
 * A voter or follower cannot write into the store of its cluster. It gets a second store, which is
 * merged as if the server had just joined (src/features/takeover).
 */
import { existsSync, globSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { errorsOf } from "../../base/common/faults.ts";
import { sameOctets } from "../../base/common/octets.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { sha256 } from "../../base/system/digest.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { soaSerial } from "../../dns/zone/serial.ts";
import { formatUnmergedRRset, openUnmerged } from "../../features/takeover/unmerged.ts";
import { readZone } from "../../reconciler/compile/unbuilt-zone.ts";
import { faultText } from "../../reconciler/desired/unserved-text.ts";
import { condenseSteps } from "../../serving/transfer/difference.ts";
import type { TransferRecord } from "../../serving/transfer/receive.ts";
import { loadConfig } from "../../state/config/load.ts";
import { journalPath } from "../../state/files/journal-file.ts";
import { defineStateFile, parseRows } from "../../state/files/state-file.ts";
import {
  computeServedSerial,
  isSignedFile,
  laterSerial,
  listFileRRsetsAt,
} from "../../state/merge/records/zone-file.ts";
import { challengeShape, putChallenge } from "../../state/store/challenge-rows.ts";
import { STORE_FILE } from "../../state/store/database.ts";
import { openStoreReader, type StoreReader } from "../../state/store/reader.ts";
import { nextCount, type Write } from "../../state/store/transaction.ts";
import { openStoreWriter } from "../../state/store/writer.ts";
import {
  putFile,
  putRRset,
  putSerial,
  readZoneHead,
  zoneScope,
} from "../../state/store/zone-rows.ts";
import { hasOwnFile } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { Draft, Step } from "../step.ts";
import { groupChangesByOwner } from "./changes.ts";
import { readUpdates, serialWithUpdates, type UpdateLog } from "./log.ts";
import { countImportedSteps, MARK_SCOPE, putMark } from "./marks.ts";
import { mergeJournal } from "./merge.ts";

const CHALLENGES = "challenges.json";

const challengesFile = defineStateFile(CHALLENGES, {
  sizeMax: 16 * 1024 * 1024,
  parse: (document) =>
    parseRows(document, "challenges", (row) => challengeShape.safeParse(row).data ?? null),
});

export const journalsStep: Step = {
  from: 2,
  name: "the journals of updates",
  run(draft) {
    const journals = globSync("updates/*.jnl", { cwd: draft.folder });
    if (journals.length > 0 || existsSync(join(draft.folder, CHALLENGES)))
      importAll(draft, journals);

    for (const name of ["updates", "updates.taken", CHALLENGES])
      rmSync(join(draft.folder, name), { recursive: true, force: true });
  },
};

/** What the import of one journal reads. */
interface Stores {
  /** The server's store, whose marks count. */
  readonly own: StoreReader;
  /** The store that gets the rows. */
  readonly target: StoreReader;
}

function importAll(draft: Draft, journals: readonly string[]): void {
  const { folder, configFile } = draft;
  const options = { defaultCountryFile: defaultCountryFile(), served: true };
  const { value: loaded, faults } = loadConfig(configFile, options);
  if (loaded === null)
    throw new Error(`they need a configuration without errors: ${faultText(errorsOf(faults)[0]!)}`);

  const zones = new Map(
    loaded.state.zones.filter(hasOwnFile).map((zone) => [journalPath("updates", zone.apex), zone]),
  );
  const targetFolder = loaded.node.cluster ? join(folder, "updates", "store") : folder;
  mkdirSync(targetFolder, { recursive: true, mode: 0o700 });
  const stores = { own: openStoreReader(folder), target: openStoreReader(targetFolder) };
  const writer = openStoreWriter(targetFolder, false);
  const commit = (all: readonly Write[]): void => {
    // The second store is made anew each time, and its marks would be listed as unmerged.
    const writes = loaded.node.cluster ? all.filter(({ scope }) => scope !== MARK_SCOPE) : all;
    const base = stores.target.head().version;
    if (writes.length > 0) writer.apply([{ base, reads: [], writes }]);
  };

  try {
    for (const name of journals) commit(importJournal(draft, name, zones.get(name), stores));
    const challenges = (challengesFile.read(folder).value ?? []).map(putChallenge);
    commit(challenges.filter((put) => !("key" in put && stores.own.get(put))));
  } finally {
    stores.own.close();
    stores.target.close();
    writer.close();
  }

  const store = join(targetFolder, STORE_FILE);
  if (targetFolder !== folder && existsSync(store))
    renameSync(store, join(folder, "store.replaced.0.db"));
}

/** Returns the writes to the store. What cannot be merged is listed for the operator. */
function importJournal(
  { folder, stateFolder }: Draft,
  name: string,
  zone: Zone | undefined,
  stores: Stores,
): Write[] {
  const octets = readFileSync(join(folder, name));
  const log = readUpdates(octets, sha256);
  if (typeof log === "string")
    throw new Error(`${join(stateFolder, name)}: ${log}. Remove it to start without its changes`);

  const unmerged = openUnmerged(folder, { warn() {} });
  const list = (reason: string, lines: readonly string[]): void => {
    const comment = [reason, "Make those again that you need, and remove this file."];
    unmerged.write(basename(name), comment, lines);
  };

  if (zone === undefined) {
    list("These changes are not served, because their zone has no file here.", listChanges(log));
    return [];
  }

  const { apex } = zone;
  const steps = log.steps.slice(countImportedSteps(stores.own, apex, octets));
  if (steps.length === 0) return [];

  const { zone: scanned, digest, faults } = readZone({ apex, file: zone.file, steered: [] });
  if (scanned === null)
    throw new Error(`they need zone files without errors: ${faultText(errorsOf(faults)[0]!)}`);
  const digestOctets = Buffer.from(digest, "hex");
  // A flush has written all updates into this very file.
  if (log.flushed !== null && sameOctets(log.flushed, digestOctets)) return [];

  const soa = listFileRRsetsAt(scanned, scanned.value.apex).find(({ type }) => type === Type.SOA)!;
  const file = { digest, serial: soaSerial(soa.rdatas[0]!) };
  const owners = groupChangesByOwner(scanned, condenseSteps(steps));
  const merged = mergeJournal(stores.target, apex, digest, owners);

  // Any change would break the signatures.
  const isSigned = isSignedFile(scanned);
  const lost = isSigned ? [...merged.rows, ...merged.lost] : merged.lost;
  list(`Other changes of ${apex} contradict these RRsets.`, lost.map(formatUnmergedRRset));
  if (isSigned) return [];

  const scope = zoneScope(apex);
  const head = readZoneHead(stores.target, scope);
  const served = serialWithUpdates(log, digestOctets, file.serial);
  const serial = laterSerial(served, computeServedSerial(head, file));
  return [
    putMark(apex, octets, log.size, log.steps.length),
    ...merged.rows.map((row) => putRRset(scope, row)),
    // With rows of its own the store may have used this serial for other records.
    ...(head.file === null
      ? [putFile(scope, file), putSerial(scope, serial)]
      : [putSerial(scope, nextCount(serial))]),
  ];
}

function listChanges({ steps }: UpdateLog): string[] {
  if (steps.length === 0) return [];
  const { removed, added } = condenseSteps(steps);
  const format = ({ rdata, ...record }: TransferRecord): string =>
    formatUnmergedRRset({ ...record, rdatas: [rdata] });
  return [...removed.map((record) => `; deleted: ${format(record)}`), ...added.map(format)];
}
