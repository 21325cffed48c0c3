// SPDX-License-Identifier: Apache-2.0
/**
 * The items of a knot.conf for identity, cookies and limits: those of `server`, and the modules rrl
 * and cookies.
 *
 * A module has an effect only where a template or zone names it. Our settings hold for all zones.
 */
import { type Draft, note } from "../draft.ts";
import {
  countOf,
  type Origin,
  setExempt,
  setHexNsid,
  setIdentity,
  setOption,
  setUdpSize,
} from "../settings.ts";
import { type Block, type Item, isOn, lastOf, type Section } from "./text.ts";

type Convert = (origin: Origin, value: string) => void;

const SERVER: ReadonlyMap<string, Convert> = new Map<string, Convert>([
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
    (origin, value) => setOption(origin, "limits.tcpConnections", countOf(value)),
  ],
  [
    "tcp-idle-timeout",
    (origin, value) => setOption(origin, "limits.tcpIdleSecs", scaled(value, TIMES)),
  ],
]);
const PAYLOADS = ["udp-max-payload", "udp-max-payload-ipv4", "udp-max-payload-ipv6"];

/** Items of `server` that this module answers for. */
export const SETTING_KEYS: ReadonlySet<string> = new Set([...SERVER.keys(), ...PAYLOADS]);

const MODULES = new Map([
  ["mod-rrl", fillRateLimit],
  ["mod-cookies", fillCookies],
]);

/** Whether a section, or a reference such as `mod-rrl/default`, is of a module that is converted. */
export const isMappedModule = (name: string): boolean => MODULES.has(name.split("/")[0]!);

export function fillSettings(draft: Draft, sections: readonly Section[]): void {
  const blocks = (name: string): readonly Block[] =>
    sections.filter((one) => one.name === name).flatMap((one) => one.blocks);
  const items = new Map(blocks("server").flatMap((one) => [...one.items]));
  const origin = ({ at, key }: Item): Origin => ({ draft, at, what: `server: ${key}` });
  for (const [key, item] of items) SERVER.get(key)?.(origin(item), lastOf({ items }, key));
  const payload = PAYLOADS.map((key) => items.get(key)).find((one) => one !== undefined);
  if (payload !== undefined) {
    const [both, v4, v6] = PAYLOADS.map((key) => lastOf({ items }, key));
    const sizeOf = (own = ""): number => scaled(own || both || "1232", SIZES);
    setUdpSize(origin(payload), sizeOf(v4), sizeOf(v6));
  }
  const users = [...blocks("template"), ...blocks("zone")];
  const uses = ["global-module", "module"].flatMap((key) =>
    users.flatMap((one) => one.items.get(key) ?? []),
  );
  for (const name of MODULES.keys()) fillModule(draft, name, uses, blocks(name));
}

/** `uses`: the items that name modules, the global ones first. */
function fillModule(
  draft: Draft,
  name: string,
  uses: readonly Item[],
  blocks: readonly Block[],
): void {
  const found = uses.flatMap(({ at, key, values }) =>
    values.filter((one) => one.split("/")[0] === name).map((what) => ({ at, key, what })),
  );
  const [first] = found;
  if (first === undefined) return;
  const { at, key, what } = first;
  if (key === "module") note(draft, at, `${what} applies to all zones in Azimuth`);
  for (const other of found.filter((one) => one.what !== what)) {
    note(draft, other.at, `${other.what} is not mapped: ${what} applies to all zones`);
  }
  const block = blocks.find((one) => `${name}/${lastOf(one, "id")}` === what);
  const items = block?.items ?? new Map<string, Item>();
  const read = new Set(["id", "comment"]);
  MODULES.get(name)!({
    origin: (item) => ({ draft, at: items.get(item)?.at ?? at, what: `${name}: ${item}` }),
    values(item) {
      read.add(item);
      return items.get(item)?.values ?? [];
    },
  });
  for (const item of items.values()) {
    if (!read.has(item.key)) note(draft, item.at, `${name}: ${item.key} is not mapped`);
  }
}

interface Module {
  origin(key: string): Origin;
  /** An item that was asked for gets no note. */
  values(key: string): readonly string[];
}

/** Items of rrl that are ours under another name, for UDP and for connections. */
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
    if (value !== undefined) setOption(origin(key), `rateLimit.${option}`, countOf(value));
  };
  const wanted = isOn(last("dry-run") ?? "") ? "dry-run" : "on";
  for (const { mode, rate, burst } of RATES) {
    const written = last(rate[0]);
    // Releases before 3.4 have no limit of time, so it is set only where it is written.
    if (written === "0" || (mode === "streamMode" && written === undefined)) continue;
    setOption(origin(rate[0]), `rateLimit.${mode}`, wanted);
    copy(rate[0], rate[1]);
    copy(burst[0], burst[1]);
  }
  copy("slip", "slip");
  setExempt(origin("whitelist"), values("whitelist"));
  // Our table has a fixed size.
  values("table-size");
}

/** The module answers BADCOOKIE to a cookie that is not valid. */
function fillCookies({ origin, values }: Module): void {
  setOption(origin("secret"), "cookies.demand", true);
  const secrets = values("secret").map((one) =>
    one.startsWith("0x") ? one.slice(2) : Buffer.from(one).toString("hex"),
  );
  if (secrets.length > 0) setOption(origin("secret"), "cookies.secrets", secrets);
}

const TIMES: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600, d: 86_400 };
const SIZES: Readonly<Record<string, number>> = { B: 1, K: 1024 };

/** A number that may end with a unit. */
function scaled(text: string, units: Readonly<Record<string, number>>): number {
  const factor = units[text.slice(-1)];
  return factor === undefined ? countOf(text) : countOf(text.slice(0, -1)) * factor;
}
