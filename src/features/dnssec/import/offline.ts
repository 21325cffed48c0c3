// SPDX-License-Identifier: Apache-2.0
/**
 * Imports the DNSSEC keys of another signer while the server is not running (`azimuth dnssec import
 * --offline`). The keys are written to the state folder with a copy of their key state. At its
 * start the server creates the row in the store from that copy (stepping/new-keys.ts).
 */
import { lchownSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../../base/common/reason.ts";
import { defaultCountryFile } from "../../../base/system/default-country.ts";
import { makeFolder } from "../../../base/system/folder.ts";
import { CONTROL_SOCKET_NAME } from "../../../runtime/http/socket.ts";
import {
  findKeys,
  KEYS_FOLDER,
  writeKey,
  writeStateCopy,
  zoneFolder,
} from "../../../runtime/keys/key-folder.ts";
import type { Refusal } from "../../../runtime/terminal/actions.ts";
import { claimFolder } from "../../../runtime/threads/claim.ts";
import { loadConfig } from "../../../state/config/load.ts";
import { readKeyOctets } from "../../../state/store/key-rows.ts";
import { openStoreReader } from "../../../state/store/reader.ts";
import { findZoneByApex } from "../../../steering/resource/changes.ts";
import type { ImportDocument } from "../schemas.ts";
import { createAsker } from "../stepping/ask.ts";
import { createParents } from "../stepping/parent.ts";
import { createParentServers } from "../stepping/parent-servers.ts";
import { type ImportRequest, type Plan, planImport } from "./plan.ts";

/** Offline there are no served zones, so the parent is never one of this server. */
const NO_ZONES = { has: () => false, rrset: () => null, behind: async () => [] };

export async function importOffline(
  config: string,
  apex: string,
  request: ImportRequest,
  isDryRun: boolean,
): Promise<ImportDocument | Refusal> {
  const { value: loaded, faults } = loadConfig(config, {
    defaultCountryFile: defaultCountryFile(),
    served: true,
  });
  if (loaded === null) return { error: "the configuration has errors", faults };

  const servers = createParentServers(() => loaded.node.resolvers ?? []);
  const parents = createParents(
    createAsker(() => performance.now()),
    servers,
    NO_ZONES,
  );

  const now = Math.floor(Date.now() / 1000);
  const destination = {
    apex,
    zone: findZoneByApex(loaded.state, apex),
    servedSerial: null,
    parents,
    now,
  };
  const plan = await planImport(request, destination).finally(servers.close);
  if (typeof plan === "string") return { error: plan };

  const { stateFolder } = loaded.node;
  try {
    throwIfZoneHasKeys(stateFolder, apex, plan);
    if (!isDryRun) await saveImportedKeys(stateFolder, apex, plan);
    return plan.document;
  } catch (error) {
    return { error: reasonOf(error) };
  }
}

/**
 * Throws if the state folder already has keys of the zone. The same keys may be imported again,
 * until the server has adopted them.
 */
function throwIfZoneHasKeys(stateFolder: string, apex: string, { pairs }: Plan): void {
  const reader = openStoreReader(stateFolder);
  try {
    if (readKeyOctets(reader, apex) !== null) {
      throw new Error(
        `the server has or had keys of ${apex}, which --offline cannot replace: start the server, and import without --offline`,
      );
    }
  } finally {
    reader.close();
  }

  const { keys, faults } = findKeys(stateFolder, apex);
  if (faults[0] !== undefined) throw new Error(faults[0].detail);
  if (keys.some(({ key }) => pairs.every((pair) => pair.key.id !== key.id))) {
    throw new Error(`${zoneFolder(stateFolder, apex)} has other keys: move that folder away`);
  }
}

async function saveImportedKeys(
  stateFolder: string,
  apex: string,
  { state, pairs }: Plan,
): Promise<void> {
  makeFolder(stateFolder, 0o700);
  const release = await claimFolder(stateFolder, CONTROL_SOCKET_NAME);
  try {
    // The state is written first. Without it, the server would assume that all keys sign.
    await writeStateCopy(stateFolder, apex, new TextEncoder().encode(JSON.stringify(state)));
    for (const pair of pairs) await writeKey(stateFolder, apex, pair);
    giveFilesToOwner(stateFolder, apex);
  } finally {
    release();
  }
}

/**
 * Gives the new files to the owner of the state folder, who is the server's user. The import often
 * runs as root, because only root can read the keys of the former signer.
 */
function giveFilesToOwner(stateFolder: string, apex: string): void {
  const { uid, gid } = statSync(stateFolder);
  if (process.getuid?.() !== 0 || uid === 0) return;

  const inFolder = (folder: string) => readdirSync(folder).map((name) => join(folder, name));
  const folder = zoneFolder(stateFolder, apex);
  for (const path of [...inFolder(folder), folder, join(stateFolder, KEYS_FOLDER)]) {
    lchownSync(path, uid, gid);
  }
}
