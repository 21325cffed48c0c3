// SPDX-License-Identifier: Apache-2.0
/** Converts the service types of the plugins extfile and extmon to probes of the kinds `file` and `command`. */
import { basename, resolve } from "node:path";
import { type Draft, ImportError, note } from "../draft.ts";
import { expectFlag, expectInteger, expectText, expectTexts, type Hash } from "./text.ts";

/** How often a service type is checked, as the keys of a probe. */
export interface Pace {
  readonly intervalMs: number;
  readonly timeoutMs: number;
  readonly retries: number;
  readonly rise: number;
  readonly fall: number;
}

export interface ServiceType {
  readonly draft: Draft;
  readonly name: string;
  readonly type: Hash;
  readonly pace: Pace;
}

export interface ConvertedType {
  readonly probe: object;
  /** If absent, the TTL follows from the thresholds, as for other plugins. */
  readonly ttlSecs?: number;
}

/** How long gdnsd waits after a change of the file in `direct` mode. */
const DIRECT_MS = 1000;
const TTL_MAX = 268_435_455;
const COMMANDS_FOLDER = "commands";

/** Converts a service type of extfile. `stateFolder` is that of gdnsd. */
export function convertExtfileType(service: ServiceType, stateFolder: string): ConvertedType {
  const { draft, name, type, pace } = service;
  const { at, entries } = type;
  const file = entries.get("file");
  if (file === undefined) throw new ImportError(at, `service type ${name} has no file`);

  const probe = {
    kind: "file",
    file: resolve(stateFolder, "extfile", expectText(file, "file")),
    otherwise: expectFlag(entries.get("def_down"), "def_down") ? "down" : "up",
  };

  if (!expectFlag(entries.get("direct"), "direct")) {
    const { intervalMs, rise, fall } = pace;
    return { probe: { ...probe, intervalMs, rise, fall } };
  }

  note(draft, at, `service type ${name}: TTLs in its file are ignored; see ttlDegradedSecs`);
  const ttlSecs = expectInteger(entries.get("def_ttl"), "def_ttl", [1, TTL_MAX], Infinity);
  return { probe: { ...probe, intervalMs: DIRECT_MS }, ttlSecs };
}

export function convertExtmonType({ draft, name, type, pace }: ServiceType): ConvertedType {
  const { at, entries } = type;
  const cmd = entries.get("cmd");
  const [program, ...args] = cmd === undefined ? [] : expectTexts(cmd, "cmd");
  if (program === undefined) throw new ImportError(at, `service type ${name} has no cmd`);

  const link = chooseLinkName(draft, program);
  draft.node.set("commands", COMMANDS_FOLDER);
  const advice = `link ${program} as ${COMMANDS_FOLDER}/${link} beside the new configuration`;
  note(
    draft,
    cmd!.at,
    `service type ${name}: Azimuth runs only programs in node.commands: ${advice}`,
  );
  if (args.some((argument) => /(?<!\$)\{(address|host|port)\}/.test(argument))) {
    note(
      draft,
      cmd!.at,
      `service type ${name}: unlike gdnsd, Azimuth replaces {address}, {host} and {port} in the arguments`,
    );
  }

  const command = [link, ...args.map((argument) => argument.replaceAll("%%ITEM%%", "{address}"))];
  const probe = { kind: "command", command, ...pace };
  if (!expectFlag(entries.get("direct"), "direct")) return { probe };
  return { probe: { ...probe, rise: 1, fall: 1 }, ttlSecs: pace.intervalMs / 1000 };
}

/** For each draft, the program behind each link name. */
const links = new WeakMap<Draft, Map<string, string>>();

/**
 * Chooses a unique name for the link to a program, since programs in different folders may have the
 * same name.
 */
function chooseLinkName(draft: Draft, program: string): string {
  const programs = links.get(draft) ?? new Map<string, string>();
  links.set(draft, programs);

  const base = basename(program).replace(/^\W|[^\w.+-]/g, "_") || "program";
  let link = base;
  for (let n = 2; (programs.get(link) ?? program) !== program; n += 1) link = `${base}-${n}`;
  programs.set(link, program);
  return link;
}
