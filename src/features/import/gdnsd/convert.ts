// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth import gdnsd`: converts the configuration and zones of gdnsd 3 to azimuth.yaml and zone
 * files.
 *
 * The zones determine what is converted: resources that their DYNA and DYNC records use become
 * policies, pools, maps and probes. Unused ones get a note. As in gdnsd, all other files are looked
 * up beside the file `config`.
 */
import { join, resolve } from "node:path";
import type { SteeredName } from "../../../steering/translate/form.ts";
import {
  type Draft,
  folderOf,
  ImportError,
  type Imported,
  imported,
  note,
  type Place,
  type ReadText,
  wireName,
} from "../draft.ts";
import { HARMLESS, type HeldNotes, holdNotes } from "./effects.ts";
import { type GdnsdMap, type MapSource, mapOf, type ReadDatabase } from "./maps.ts";
import { fillOptions, type GdnsdOptions } from "./options.ts";
import { placePops, steeringOf } from "./policies.ts";
import { watchesOf } from "./probes.ts";
import { linesOf, type ResourceContext } from "./resources.ts";
import { emptyHash, type Hash, hashOf, type Value, vscfHash, vscfText } from "./text.ts";
import type { DynamicRecord } from "./zone.ts";
import { fillZones } from "./zones.ts";

export interface GdnsdHelp {
  readonly readDatabase: ReadDatabase;
  /** Where zone files go that had to be changed. */
  readonly zonesFolder: string;
}

const NO_HELP: GdnsdHelp = {
  readDatabase: () => "it is not read here",
  zonesFolder: "/etc/azimuth/zones",
};

export function importGdnsd(file: string, read: ReadText, help: GdnsdHelp = NO_HELP): Imported {
  return imported(file, (draft) => fill(draft, file, read, help));
}

const SECTIONS: ReadonlySet<string> = new Set(["options", "service_types", "plugins"]);

function fill(draft: Draft, file: string, read: ReadText, help: GdnsdHelp): void {
  const config = vscfHash(file, read);
  for (const [name, { at }] of config.entries) {
    if (!SECTIONS.has(name)) throw new ImportError(at, `there is no section ${name} in gdnsd`);
  }
  const section = (name: string): Hash =>
    hashOf(config.entries.get(name) ?? emptyHash({ file, line: 0 }), name);
  const options = fillOptions(draft, section("options"));
  const plugins = section("plugins");
  const held = holdNotes(draft);
  const watches = watchesOf(held, section("service_types"), options.stateFolder);
  const maps = mapsOf(held, { file, read, readDatabase: help.readDatabase }, plugins);
  const context: ResourceContext = {
    draft: held.draft,
    plugins,
    watchOf: watches.watchOf,
    mapOf: maps.mapOf,
    used: new Set(),
    lookups: { count: 0 },
  };
  fillZones({
    draft,
    folder: join(folderOf(file), "zones"),
    newFolder: help.zonesFolder,
    read,
    options,
    steer: steering(held, context, options),
  });
  placePops(draft, maps.used());
  noteUnused(draft, plugins, context.used);
  maps.noteUnused(draft);
  watches.noteUnused(draft);
  noteForced(draft, resolve(options.stateFolder, "admin_state"), read);
}

/** Maps by name, each read when it is first wanted. */
function mapsOf(held: HeldNotes, source: Omit<MapSource, "draft">, plugins: Hash) {
  const geoip = plugins.entries.get("geoip");
  const all = geoip === undefined ? undefined : hashOf(geoip, "geoip").entries.get("maps");
  const rows = all === undefined ? new Map<string, Value>() : hashOf(all, "maps").entries;
  const converted = new Map<string, GdnsdMap>();
  return {
    mapOf: (name: string, at: Place): GdnsdMap => {
      const value = rows.get(name);
      if (value === undefined) throw new ImportError(at, `geoip has no map ${name}`);
      const map = held.once(`map ${name}`, () =>
        mapOf({ ...source, draft: held.draft }, name, value),
      );
      converted.set(name, map);
      return map;
    },
    used: (): readonly GdnsdMap[] => [...converted.values()],
    noteUnused: (draft: Draft): void => {
      for (const [name, { at }] of rows) {
        if (!converted.has(name))
          note(draft, at, `map ${name} is left out: no zone uses it`, HARMLESS);
      }
    },
  };
}

/** Gives the steered name for a record of a plugin. */
function steering(held: HeldNotes, context: ResourceContext, options: GdnsdOptions) {
  const { draft } = held;
  const clamp = (secs: number): number => Math.min(Math.max(secs, options.ttlMin), options.ttlMax);
  return ({ at, owner, source, ...ttl }: DynamicRecord, zone: string): SteeredName => {
    const [ttlMax, ttlMin] = [clamp(ttl.ttlMax), clamp(ttl.ttlMin)];
    const found = held.once(`record ${source} ${ttlMax}/${ttlMin}`, () => {
      const [plugin = "", resource = ""] = source.split(/!(.*)/s);
      const lines = linesOf(context, plugin, resource, at);
      return steeringOf(draft, { ...options, source, ttlMax, ttlMin }, lines);
    });
    held.release({ zone, name: wireName(owner) });
    return { ...found, at, owner };
  };
}

/** Plugins whose resources are the keys of their hash, with the keys that are settings. */
const SETS = ["multifo", "weighted", "simplefo", "static"];
const SETTINGS = ["service_types", "up_thresh", "ignore_health", "multi"];
const OTHERS = ["metafo", "geoip", "null", "reflect", "tcp_connect", "http_status", "extfile"];

/** What no zone asks for is left out, since a check would complain of it. */
function noteUnused(draft: Draft, plugins: Hash, used: ReadonlySet<string>): void {
  for (const [plugin, value] of plugins.entries) {
    if (plugin === "extmon") {
      const hash = hashOf(value, plugin);
      const text = "the settings of extmon are not mapped";
      if (hash.entries.size > 0) note(draft, hash.at, text, HARMLESS);
      continue;
    }
    const isSet = SETS.includes(plugin);
    if (!isSet && !OTHERS.includes(plugin)) {
      throw new ImportError(value.at, `there is no plugin ${plugin} in gdnsd`);
    }
    const hash = hashOf(value, plugin);
    const inner = hash.entries.get("resources");
    const resources = isSet ? hash : hashOf(inner ?? emptyHash(hash.at), "resources");
    for (const [name, { at }] of resources.entries) {
      if (used.has(`${plugin}!${name}`) || (isSet && SETTINGS.includes(name))) continue;
      note(draft, at, `resource ${plugin}!${name} is left out: no zone uses it`, HARMLESS);
    }
  }
}

/** States that an operator has forced are those of the running server, here too. */
function noteForced(draft: Draft, file: string, read: ReadText): void {
  const got = read(file);
  if ("error" in got) return;
  let states: Hash;
  try {
    states = vscfText(file, got.text, read);
  } catch (error) {
    // gdnsd goes on without such a file, too.
    if (!(error instanceof ImportError)) throw error;
    note(draft, error.at, error.message, HARMLESS);
    return;
  }
  for (const [what, value] of states.entries) {
    const state = value.kind === "text" ? value.text : "its state";
    const verb = /^up/i.test(state) ? "up" : "down";
    const text = `use \`azimuth force ${verb}\` when the server runs`;
    note(draft, value.at, `${what} => ${state} is not mapped: ${text}`);
  }
}
