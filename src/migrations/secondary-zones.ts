// SPDX-License-Identifier: Apache-2.0
/**
 * Formats 1 to 6 keep each secondary zone as a master file in `zones`, with its timers in a JSON file
 * beside it. This step puts both into the file of all saved zones.
 *
 * The folder may also have zone files of the operator, even former copies. So a text is removed only
 * if it has timers, and a configuration without errors shows that no primary zone reads it.
 */
import { existsSync, globSync, readFileSync, rmSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { errorsOf } from "../base/common/faults.ts";
import { defaultCountryFile } from "../base/system/default-country.ts";
import { FILE_SIZE_MAX, readRegular } from "../base/system/file.ts";
import { Type } from "../dns/protocol/iana.ts";
import { nameFromText } from "../dns/protocol/names.ts";
import { recordRdata, recordType } from "../dns/zone/records.ts";
import { scanZone } from "../dns/zone/scan.ts";
import { soaSerial } from "../dns/zone/serial.ts";
import type { ZoneValue } from "../dns/zone/value.ts";
import { createWire, putWireDeletion, putWireValue, wireOf } from "../dns/zone/wire-zone.ts";
import { readSoaTimes } from "../features/transfers/transfer-in.ts";
import { loadConfig } from "../state/config/load.ts";
import { SAVED_ZONES_FOLDER } from "../state/config/load-sections.ts";
import {
  createZoneVersion,
  peekSavedZone,
  writeSavedZones,
  type ZoneTimers,
  type ZoneWrite,
} from "../state/store/saved-zones.ts";
import { closeSavedZones } from "../state/store/saved-zones-file.ts";
import { hasOwnFile } from "../steering/resource/roles.ts";
import { buildSavedZonePath } from "../steering/resource/saved-path.ts";
import { DIFFERENCE_MARK, readAppendedDifferences } from "./appended.ts";
import type { Draft, Step } from "./step.ts";

/** Each transaction waits for the disk, and its zones are in memory until then. */
const BATCH_SIZE = 4 * 1024 * 1024;

export const secondaryZones: Step = {
  from: 6,
  name: "the secondary zones",
  run(draft) {
    const folder = join(draft.folder, SAVED_ZONES_FOLDER);
    const ownFiles = listOwnFiles(draft);
    for (const file of ownFiles ?? []) refuseDifferences(file);

    const copies = globSync(["*.zone", "api/*.zone"], { cwd: folder }).filter(
      (name) => !ownFiles?.has(join(draft.stateFolder, SAVED_ZONES_FOLDER, name)),
    );
    try {
      removeLeftTimers(folder);
      importAll(draft, folder, copies);
    } finally {
      closeSavedZones();
    }

    for (const file of copies.map((name) => join(folder, name))) {
      if (!existsSync(locateTimers(file))) continue;
      rmSync(locateTimers(file));
      if (ownFiles !== null) rmSync(file);
    }
  },
};

/** Null if the configuration has errors. */
function listOwnFiles({ configFile }: Draft): ReadonlySet<string> | null {
  const { value } = loadConfig(configFile, {
    defaultCountryFile: defaultCountryFile(),
    served: true,
  });
  return value && new Set(value.state.zones.filter(hasOwnFile).map(({ file }) => file));
}

/** A former copy, wherever it lies, was read with its differences. Without them it would serve old records. */
function refuseDifferences(file: string): void {
  const octets = readRegular(file, FILE_SIZE_MAX);
  if (typeof octets === "string") return;
  const text = Buffer.from(octets.buffer, octets.byteOffset, octets.length);
  if (text.includes(`\n${DIFFERENCE_MARK}`))
    throw new Error(`${file} has IXFR differences: replace it by its \`zone dump\``);
}

/** A migration that was killed may have removed the text of an imported zone, but not its timers. */
function removeLeftTimers(folder: string): void {
  for (const name of globSync(["*.json", "api/*.json"], { cwd: folder })) {
    const textName = name.replace(/json$/, "zone");
    if (existsSync(join(folder, textName))) continue;
    const { apex, copy } = parseFileName(textName);
    if (peekSavedZone(buildSavedZonePath(folder, apex, copy)) !== null) rmSync(join(folder, name));
  }
}

const locateTimers = (zoneFile: string): string => zoneFile.replace(/zone$/, "json");

function importAll({ warn }: Draft, folder: string, names: readonly string[]): void {
  const batch: ZoneWrite[] = [];
  let size = 0;
  for (const name of names) {
    const write = convertZone(folder, name);
    if (typeof write === "string")
      warn(`${name} is damaged, so the zone is transferred again: ${write}`);
    if (write === null || typeof write === "string") continue;

    batch.push(write);
    size += write.version!.wire.length;
    if (size < BATCH_SIZE) continue;
    writeSavedZones(batch.splice(0));
    size = 0;
  }
  if (batch.length > 0) writeSavedZones(batch);
}

/** Returns null for a file that needs no import, and the reason if it is damaged. */
function convertZone(folder: string, name: string): ZoneWrite | string | null {
  const { apex: apexText, copy } = parseFileName(name);
  const apex = nameFromText(apexText);
  const file = buildSavedZonePath(folder, apexText, copy);
  const textFile = join(folder, name);
  const hasTimers = existsSync(locateTimers(textFile));
  if (apex === null || (!hasTimers && peekSavedZone(file) !== null)) return null;

  // A power failure may have taken the timers. Such a copy is known by its first line.
  const text = readFileSync(textFile);
  const start = text.toString("latin1", 0, apexText.length + 1);
  if (!hasTimers && start !== `${apexText} `) return null;

  const base = scanZone(text, { apex, file: name });
  const baseSoa = findSoa(base.value);
  if (baseSoa === null) return "it has no SOA";
  const differences = readAppendedDifferences(text, soaSerial(baseSoa));
  if (typeof differences === "string") return differences;

  const added = scanZone(Buffer.from(differences.records), { apex, file: name });
  const [error] = errorsOf([...base.faults, ...added.faults]);
  if (error !== undefined) return error.detail;

  const sink = createWire();
  putWireValue(sink, base.value);
  for (const owner of differences.owners) putWireDeletion(sink, owner);
  putWireValue(sink, added.value);
  const timers = convertTimers(textFile, findSoa(added.value) ?? baseSoa);
  return { file, timers, version: createZoneVersion(wireOf(sink)) };
}

/** `api/example.org.44341f11.zone` is a copy of a zone of the API. Unsafe characters are written as %xx. */
function parseFileName(name: string): { readonly apex: string; readonly copy: string } {
  const stem = basename(name, ".zone").replaceAll(/%[0-9a-f]{2}/g, (escaped) =>
    String.fromCharCode(Number.parseInt(escaped.slice(1), 16)),
  );
  if (dirname(name) !== "api") return { apex: stem === "." ? stem : `${stem}.`, copy: "" };
  const copyAt = stem.lastIndexOf(".") + 1;
  return { apex: stem.slice(0, copyAt), copy: stem.slice(copyAt) };
}

function findSoa(zone: ZoneValue): Uint8Array | null {
  for (let i = 0; i < zone.recordCount; i += 1)
    if (recordType(zone, i) === Type.SOA) return recordRdata(zone, i);
  return null;
}

/**
 * The serial is that of the text, which may lack its last difference in a backup. Without usable
 * timers, the zone counts as confirmed when it was written.
 */
function convertTimers(textFile: string, soa: Uint8Array): ZoneTimers {
  const facts = { serial: soaSerial(soa), times: readSoaTimes(soa) };
  const { confirmedAt, expiresAt } = readOldTimers(locateTimers(textFile));
  if (Number.isSafeInteger(confirmedAt) && Number.isSafeInteger(expiresAt))
    return { ...facts, confirmedAt: confirmedAt!, expiresAt: expiresAt! };

  const writtenAt = Math.round(statSync(textFile).mtimeMs);
  return { ...facts, confirmedAt: writtenAt, expiresAt: writtenAt + 1000 * facts.times.expireSecs };
}

/** With differences, the keys at the top describe the version before these, and `latest` the present one. */
function readOldTimers(file: string): Partial<ZoneTimers> {
  const text = existsSync(file) ? readFileSync(file, "utf8") : "";
  try {
    const document = JSON.parse(text);
    return document.latest ?? document;
  } catch {
    return {};
  }
}
