// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the settings of a knot.conf for identity, cookies and limits: the items of `server`, and
 * the modules rrl and cookies.
 *
 * In Knot a module applies only where a template or zone names it. Our settings apply to all zones.
 */
import { type Draft, note } from "../draft.ts";
import {
  type Origin,
  parseImportedCount,
  setExempt,
  setHexNsid,
  setIdentity,
  setOption,
  setUdpSize,
} from "../settings.ts";
import { type Block, type Item, isOn, readLastValue, type Section } from "./text.ts";

/**
 * Converts the value of one item. `origin` has the draft, and the item's place and name for notes.
 */
type Convert = (origin: Origin, value: string) => void;

const SERVER_ITEMS: ReadonlyMap<string, Convert> = new Map<string, Convert>([
  ["identity", (origin, value) => setIdentity(origin, "serverId", value)],
  ["version", (origin, value) => setIdentity(origin, "version", value)],
  [
    "nsid",
    (origin, value) =>
      value.startsWith("0x")
        ? setHexNsid(origin, value.slice(2))
        : setIdentity(origin, "nsid", value),
  ],
  [
    "tcp-max-clients",
    (origin, value) => setOption(origin, "limits.tcpConnections", parseImportedCount(value)),
  ],
  [
    "tcp-idle-timeout",
    (origin, value) => setOption(origin, "limits.tcpIdleSecs", parseWithUnit(value, TIMES)),
  ],
]);
const PAYLOAD_KEYS = ["udp-max-payload", "udp-max-payload-ipv4", "udp-max-payload-ipv6"];

/** The items of `server` that this file converts. */
export const SETTING_KEYS: ReadonlySet<string> = new Set([...SERVER_ITEMS.keys(), ...PAYLOAD_KEYS]);

const MODULES = new Map([
  ["mod-rrl", fillRateLimit],
  ["mod-cookies", fillCookies],
]);

/** Whether a section, or a reference such as `mod-rrl/default`, is of a module that is converted. */
export const isMappedModule = (name: string): boolean => MODULES.has(name.split("/")[0]!);

export function fillSettings(draft: Draft, sections: readonly Section[]): void {
  const listBlocks = (name: string): readonly Block[] =>
    sections.filter((section) => section.name === name).flatMap((section) => section.blocks);

  const items = new Map(listBlocks("server").flatMap((server) => [...server.items]));
  const origin = ({ at, key }: Item): Origin => ({ draft, at, what: `server: ${key}` });
  for (const [key, item] of items)
    SERVER_ITEMS.get(key)?.(origin(item), readLastValue({ items }, key));

  const payload = PAYLOAD_KEYS.map((key) => items.get(key)).find((item) => item !== undefined);
  if (payload !== undefined) {
    const [both, v4, v6] = PAYLOAD_KEYS.map((key) => readLastValue({ items }, key));
    // A family's own size has priority over the common one. Knot's default is 1232.
    const parseSize = (familySize = ""): number =>
      parseWithUnit(familySize || both || "1232", SIZES);
    setUdpSize(origin(payload), parseSize(v4), parseSize(v6));
  }

  const templatesAndZones = [...listBlocks("template"), ...listBlocks("zone")];
  const uses = ["global-module", "module"].flatMap((key) =>
    templatesAndZones.flatMap((block) => block.items.get(key) ?? []),
  );
  for (const name of MODULES.keys()) fillModule(draft, name, uses, listBlocks(name));
}

/**
 * Converts the first instance of a module that is used, and notes the others. An instance is named
 * like `mod-rrl/default`. `uses` are the items that name modules, the global ones first. `blocks`
 * are the instances that the module's section defines.
 */
function fillModule(
  draft: Draft,
  name: string,
  uses: readonly Item[],
  blocks: readonly Block[],
): void {
  const references = uses.flatMap(({ at, key, values }) =>
    values.filter((value) => value.split("/")[0] === name).map((what) => ({ at, key, what })),
  );
  const [first] = references;
  if (first === undefined) return;

  const { at, key, what } = first;
  if (key === "module") note(draft, at, `${what} applies to all zones in Azimuth`);
  for (const other of references.filter((reference) => reference.what !== what)) {
    note(draft, other.at, `${other.what} is not mapped: ${what} applies to all zones`);
  }

  // A module that is named without an id has no block, and so uses its defaults.
  const block = blocks.find((candidate) => `${name}/${readLastValue(candidate, "id")}` === what);
  const items = block?.items ?? new Map<string, Item>();
  // The converter adds each key that it reads. The remaining items get a note.
  const readKeys = new Set(["id", "comment"]);
  MODULES.get(name)!({
    origin: (item) => ({ draft, at: items.get(item)?.at ?? at, what: `${name}: ${item}` }),
    values(item) {
      readKeys.add(item);
      return items.get(item)?.values ?? [];
    },
  });

  for (const item of items.values()) {
    if (!readKeys.has(item.key)) note(draft, item.at, `${name}: ${item.key} is not mapped`);
  }
}

/** The items of one instance, as its converter sees them. */
interface Module {
  origin(key: string): Origin;
  /** Returns the values of an item, and marks it as handled so that it gets no note. */
  values(key: string): readonly string[];
}

/**
 * The limits of rrl for UDP and for connections. `mode` is our option that turns the limit on. Each
 * pair is Knot's item and our option below `rateLimit`.
 */
const RATES = [
  {
    mode: "mode",
    rate: ["rate-limit", "answersPerSecond"],
    burst: ["instant-limit", "answersAtOnce"],
  },
  {
    mode: "streamMode",
    rate: ["time-rate-limit", "streamMicrosPerSecond"],
    burst: ["time-instant-limit", "streamMicrosAtOnce"],
  },
] as const;

function fillRateLimit({ origin, values }: Module): void {
  const last = (key: string): string | undefined => values(key).at(-1);
  const copy = (key: string, option: string): void => {
    const value = last(key);
    if (value !== undefined)
      setOption(origin(key), `rateLimit.${option}`, parseImportedCount(value));
  };

  const limitMode = isOn(last("dry-run") ?? "") ? "dry-run" : "on";
  for (const { mode, rate, burst } of RATES) {
    const written = last(rate[0]);
    // A rate of 0 turns the limit off. Knot before 3.4 has no time limit for connections, so ours
    // is set only if it is written.
    if (written === "0" || (mode === "streamMode" && written === undefined)) continue;
    setOption(origin(rate[0]), `rateLimit.${mode}`, limitMode);
    copy(rate[0], rate[1]);
    copy(burst[0], burst[1]);
  }

  copy("slip", "slip");
  setExempt(origin("whitelist"), values("whitelist"));
  // Mark the item as handled: our table has a fixed size.
  values("table-size");
}

/** Knot's module answers BADCOOKIE to an invalid cookie, which is our `cookies.demand`. */
function fillCookies({ origin, values }: Module): void {
  setOption(origin("secret"), "cookies.demand", true);
  // Our secrets are hexadecimal. Knot's are hexadecimal after `0x`, and otherwise text.
  const secrets = values("secret").map((secret) =>
    secret.startsWith("0x") ? secret.slice(2) : Buffer.from(secret).toString("hex"),
  );
  if (secrets.length > 0) setOption(origin("secret"), "cookies.secrets", secrets);
}

const TIMES: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600, d: 86_400 };
const SIZES: Readonly<Record<string, number>> = { B: 1, K: 1024 };

/** A number that may end with a unit. */
function parseWithUnit(text: string, units: Readonly<Record<string, number>>): number {
  const factor = units[text.slice(-1)];
  return factor === undefined
    ? parseImportedCount(text)
    : parseImportedCount(text.slice(0, -1)) * factor;
}
