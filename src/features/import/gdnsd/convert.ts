// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth import gdnsd`: converts the configuration and zones of gdnsd 3 to azimuth.yaml and zone
 * files.
 *
 * DYNA and DYNC are gdnsd's records that a plugin answers. Each names a resource of that plugin, as
 * `plugin!resource`. The zones determine what is converted: the resources that they use become
 * policies, pools, maps and probes. Unused ones get a note. As in gdnsd, all other files are looked
 * up beside the file `config`.
 */
import { join, resolve } from "node:path";
import type { SteeredName } from "../../../steering/translate/form.ts";
import { buildImport } from "../build-import.ts";
import {
  type Draft,
  ImportError,
  type Imported,
  normalizeImportedName,
  note,
  type Place,
  type ReadText,
} from "../draft.ts";
import { folderOf } from "../includes.ts";
import { HARMLESS, type HeldNotes, holdNotes } from "./effects.ts";
import { placeKnownMachines } from "./machines.ts";
import { convertGdnsdMap, type GdnsdMap, type MapSource, type ReadDatabase } from "./maps.ts";
import { fillOptions, type GdnsdOptions } from "./options.ts";
import { convertResourceToSteering, placePops } from "./policies.ts";
import { createServiceTypeLookup } from "./probes.ts";
import { type ResourceContext, resolveGdnsdResource } from "./resources.ts";
import {
  emptyHash,
  expectHash,
  type Hash,
  parseGdnsdConfig,
  readGdnsdConfig,
  type Value,
} from "./text.ts";
import type { DynamicRecord } from "./zone.ts";
import { fillZones } from "./zones.ts";

export interface GdnsdHelp {
  readonly readDatabase: ReadDatabase;
  /** The folder for zone files that had to be changed. */
  readonly zonesFolder: string;
}

const DEFAULT_HELP: GdnsdHelp = {
  readDatabase: () => "it is not read here",
  zonesFolder: "/etc/azimuth/zones",
};

export function importGdnsd(
  file: string,
  read: ReadText,
  help: GdnsdHelp = DEFAULT_HELP,
): Imported {
  return buildImport(file, (draft) => fillDraft(draft, file, read, help));
}

const SECTIONS: ReadonlySet<string> = new Set(["options", "service_types", "plugins"]);

function fillDraft(draft: Draft, file: string, read: ReadText, help: GdnsdHelp): void {
  const config = readGdnsdConfig(file, read);
  for (const [name, { at }] of config.entries) {
    if (!SECTIONS.has(name)) throw new ImportError(at, `there is no section ${name} in gdnsd`);
  }

  const readSection = (name: string): Hash =>
    expectHash(config.entries.get(name) ?? emptyHash({ file, line: 0 }), name);
  const options = fillOptions(draft, readSection("options"));
  const plugins = readSection("plugins");

  // Maps and resources are converted once, but their notes concern every name that uses them.
  // `held.once` caches a result with its notes, and `held.release` writes the notes for one name.
  const held = holdNotes(draft);
  // A watch is the result of gdnsd's health checks (`service_types`): the probes that an address
  // must pass.
  const watches = createServiceTypeLookup(held, readSection("service_types"), options.stateFolder);
  const maps = createMapConverter(held, { file, read, readDatabase: help.readDatabase }, plugins);
  const context: ResourceContext = {
    draft: held.draft,
    plugins,
    watchOf: watches.watchOf,
    mapOf: maps.mapOf,
    /** Collects each `plugin!resource` that is looked up. */
    used: new Set(),
    lookups: { count: 0 },
  };

  fillZones({
    draft,
    folder: join(folderOf(file), "zones"),
    newFolder: help.zonesFolder,
    read,
    options,
    steer: createRecordConverter(held, context, options),
  });

  placePops(draft, maps.used());
  placeKnownMachines(draft.steering);
  noteUnused(draft, plugins, context.used);
  maps.noteUnused(draft);
  watches.noteUnused(draft);
  noteForcedStates(draft, resolve(options.stateFolder, "admin_state"), read);
}

/** Creates the access to the maps of the plugin geoip. Each is converted when it is first used. */
function createMapConverter(held: HeldNotes, source: Omit<MapSource, "draft">, plugins: Hash) {
  const geoip = plugins.entries.get("geoip");
  const mapsValue =
    geoip === undefined ? undefined : expectHash(geoip, "geoip").entries.get("maps");
  const definitions =
    mapsValue === undefined ? new Map<string, Value>() : expectHash(mapsValue, "maps").entries;
  const converted = new Map<string, GdnsdMap>();
  return {
    mapOf: (name: string, at: Place): GdnsdMap => {
      const value = definitions.get(name);
      if (value === undefined) throw new ImportError(at, `geoip has no map ${name}`);
      const map = held.once(`map ${name}`, () =>
        convertGdnsdMap({ ...source, draft: held.draft }, name, value),
      );
      converted.set(name, map);
      return map;
    },
    used: (): readonly GdnsdMap[] => [...converted.values()],
    noteUnused: (draft: Draft): void => {
      for (const [name, { at }] of definitions) {
        if (!converted.has(name))
          note(draft, at, `map ${name} is left out: no zone uses it`, HARMLESS);
      }
    },
  };
}

/** Creates the function that converts a DYNA or DYNC record to a steered name. */
function createRecordConverter(held: HeldNotes, context: ResourceContext, options: GdnsdOptions) {
  const { draft } = held;
  const clamp = (secs: number): number => Math.min(Math.max(secs, options.ttlMin), options.ttlMax);
  return ({ at, owner, source, ...ttl }: DynamicRecord, zone: string): SteeredName => {
    const [ttlMax, ttlMin] = [clamp(ttl.ttlMax), clamp(ttl.ttlMin)];
    const converted = held.once(`record ${source} ${ttlMax}/${ttlMin}`, () => {
      // Split at the first `!`.
      const [plugin = "", resource = ""] = source.split(/!(.*)/s);
      const stagesByRow = resolveGdnsdResource(context, plugin, resource, at);
      return convertResourceToSteering(draft, { ...options, source, ttlMax, ttlMin }, stagesByRow);
    });
    held.release({ zone, name: normalizeImportedName(owner) });
    return { ...converted, at, owner };
  };
}

/** Plugins that list their resources directly in their hash, and not under `resources`. */
const FLAT_PLUGINS = ["multifo", "weighted", "simplefo", "static"];
/** The keys of such a hash that are settings, and not resources. */
const PLUGIN_SETTINGS = ["service_types", "up_thresh", "ignore_health", "multi"];
/** The remaining plugins. If they have resources, these are under `resources`. */
const OTHER_PLUGINS = [
  "metafo",
  "geoip",
  "null",
  "reflect",
  "tcp_connect",
  "http_status",
  "extfile",
];

/**
 * Notes the resources that no zone uses. They are left out, since `azimuth check` would warn about
 * them.
 */
function noteUnused(draft: Draft, plugins: Hash, used: ReadonlySet<string>): void {
  for (const [plugin, value] of plugins.entries) {
    if (plugin === "extmon") {
      const hash = expectHash(value, plugin);
      const text = "the settings of extmon are not mapped";
      if (hash.entries.size > 0) note(draft, hash.at, text, HARMLESS);
      continue;
    }

    const isFlat = FLAT_PLUGINS.includes(plugin);
    if (!isFlat && !OTHER_PLUGINS.includes(plugin)) {
      throw new ImportError(value.at, `there is no plugin ${plugin} in gdnsd`);
    }

    const hash = expectHash(value, plugin);
    const nested = hash.entries.get("resources");
    const resources = isFlat ? hash : expectHash(nested ?? emptyHash(hash.at), "resources");
    for (const [name, { at }] of resources.entries) {
      if (used.has(`${plugin}!${name}`) || (isFlat && PLUGIN_SETTINGS.includes(name))) continue;
      note(draft, at, `resource ${plugin}!${name} is left out: no zone uses it`, HARMLESS);
    }
  }
}

/**
 * Notes each state that an operator has forced in gdnsd's file admin_state. In Azimuth too, this is
 * runtime state and not configuration.
 */
function noteForcedStates(draft: Draft, file: string, read: ReadText): void {
  const result = read(file);
  if ("error" in result) return;

  let states: Hash;
  try {
    states = parseGdnsdConfig(file, result.text, read);
  } catch (error) {
    // gdnsd also ignores a faulty file.
    if (!(error instanceof ImportError)) throw error;
    note(draft, error.at, error.message, HARMLESS);
    return;
  }

  for (const [subject, value] of states.entries) {
    const state = value.kind === "text" ? value.text : "its state";
    const verb = /^up/i.test(state) ? "up" : "down";
    const text = `use \`azimuth force ${verb}\` when the server runs`;
    note(draft, value.at, `${subject} => ${state} is not mapped: ${text}`);
  }
}
