// SPDX-License-Identifier: Apache-2.0
/**
 * What must be true in a world, by the manual. It shares no code with the product.
 *
 * A command that fails may still take effect. So the model holds all states that are possible: an
 * acknowledged change leaves one, a failed change adds one.
 */

export type Role = "absent" | "file" | "secondary" | "forward";
export type Family = "A" | "AAAA";
export type Forced = "none" | "draining" | "down";

/** Zones that change their role. */
export const ROLE_ZONES = ["one.example", "two.example"] as const;

/** What the operator has written into the configuration and the zone files. */
export interface Config {
  /** example.org has so many names that the pool builds and signs it. */
  readonly isLarge?: boolean;
  /** Serial of example.org, and its record `version`. */
  readonly version: number;
  /** The same for the bystander calm.example. */
  readonly calmVersion: number;
  /** The text of `edited` in the file of dynamic.example, whose serial stays the same. */
  readonly edition?: string;
  /** Selects the IPv4 addresses of the machines. */
  readonly addressing: number;
  /** The weight of fra2 is 0. */
  readonly hasStandby: boolean;
  readonly ttl: number;
  readonly roles: Readonly<Record<string, Role>>;
  /** Forwarded zones allow only a network that no client is in. */
  readonly isForwardClosed?: boolean;
  /** Share of the source's endpoints in shared.outside.example; `OWN_PERCENT` if not given. */
  readonly ownPercent?: number;
  /** See learner.ts. */
  readonly learns?: boolean;
  /** See customers.ts. */
  readonly customers?: { readonly count: number; readonly shift: number };
}

export interface Machine {
  readonly id: string;
  readonly pop: "fra" | "iad";
  readonly number: number;
  readonly hasV6: boolean;
}

/** The endpoints of www.example.org. */
export const MACHINES: readonly Machine[] = [
  { id: "fra1", pop: "fra", number: 1, hasV6: true },
  { id: "fra2", pop: "fra", number: 2, hasV6: false },
  { id: "iad1", pop: "iad", number: 3, hasV6: true },
];
export const POPS = ["fra", "iad"] as const;
export const FAMILIES = ["A", "AAAA"] as const;
/** A client near each POP. */
export const CLIENTS = { fra: "10.1.0.0", iad: "10.2.0.0" };
export const ADDRESSINGS = 16;

export const OWN_PERCENT = 50;
/** Addresses in outside.example that never go. The source lists the first two. */
export const FIXED = {
  listed: "198.51.100.100",
  judged: "198.51.100.101",
  host: "198.51.100.103",
  alias: "198.51.100.105",
  other: "198.51.100.107",
  static: "198.51.100.108",
};

/** What outside.example is made of. */
export interface OutsideModel {
  /** What the source lists while it works. */
  readonly listed: Map<string, "serving" | "drained">;
  /** The second address of the `host`, and of the target of the ALIAS at the apex. */
  readonly moving: Record<"host" | "alias", string>;
  readonly moves: Record<"host" | "alias", number>;
  /** Addresses that all servers had at the last calm, and that have not been withdrawn since. */
  readonly lasting: Record<"listed" | "host" | "alias", Set<string>>;
  /** Possible answers of the ALIAS that is set by API. */
  madeAlias: Set<string>;
  /** Possible verdicts on `FIXED.judged` once short leases are over: "down" or "none". */
  verdict: Set<string>;
  changes: number;
}

export interface Model {
  /** Every configuration that was written or sent, in this order. */
  readonly history: Config[];
  /** Those that may be in force when the troubles have ended. */
  possible: Config[];
  readonly revisions: Map<number, Config>;
  readonly forced: Record<string, Set<Forced>>;
  /** POPs for which a command has failed since the last calm. A server may have a state of its own. */
  readonly unsettled: Set<string>;
  /** Addresses whose probes fail, as "fra1 A". */
  readonly dead: Set<string>;
  /** Addresses and POPs whose state has changed since the last calm; "fra down" if it was forced down. */
  readonly disturbed: Set<string>;
  /** Possible texts of names that UPDATE, API and ACME change; "NXDOMAIN" for none. */
  readonly records: Map<string, Set<string>>;
  /** Of managed.calm.example: the possible addresses of its first endpoint, and the endpoints that may be no standby. */
  readonly managed: { addresses: Set<string>; active: Set<string>; changes: number };
  /** The possible answers of names that were steered in one step. */
  readonly steered: Map<string, Set<string>>;
  /** The same as `records` for the names of the steady writers, which are too many for queries. */
  readonly ledger: Map<string, ReadonlySet<string>>;
  /** The highest serial that any server has served, by zone. */
  readonly serials: Map<string, number>;
  /** What dynamic.example was transferred as, and by which server, by serial. */
  readonly contents: Map<string, { readonly server: string; readonly lines: readonly string[] }>;
  /** Texts of writes that have failed since the last calm. They may take effect after later ones. */
  readonly doubtful: Map<string, readonly string[]>;
  /** The key that a parent would trust, by signed zone. */
  readonly anchors: Map<string, object>;
  /** All servers have had those keys. */
  isTrusted: boolean;
  readonly revokedTokens: string[];
  /** Zones that the catalog lists. */
  readonly members: Set<string>;
  /** Serial of the zones of the primary `second`. */
  primarySerial: number;
  /** The POP that the bystander's strategy prefers. */
  cheapPop: "ams" | "sjc";
  readonly outside: OutsideModel;
}

/** Creates the model of a world in its initial state. */
export function createModel(ttl: number): Model {
  const roles = { "one.example": "file", "two.example": "secondary" } as const;
  const config = { version: 1, calmVersion: 1, addressing: 0, hasStandby: false, ttl, roles };
  return {
    history: [config],
    possible: [config],
    revisions: new Map(),
    forced: { fra: new Set(["none"]), iad: new Set(["none"]) },
    unsettled: new Set(),
    dead: new Set(),
    disturbed: new Set(),
    records: new Map(),
    managed: { addresses: new Set(["203.0.113.1"]), active: new Set(["one"]), changes: 0 },
    steered: new Map(),
    ledger: new Map(),
    serials: new Map(),
    contents: new Map(),
    doubtful: new Map(),
    anchors: new Map(),
    isTrusted: false,
    revokedTokens: [],
    members: new Set(),
    primarySerial: 1000,
    cheapPop: "ams",
    outside: {
      listed: new Map(
        [FIXED.listed, FIXED.judged, "198.51.100.102"].map((one) => [one, "serving"]),
      ),
      moving: { host: "198.51.100.104", alias: "198.51.100.106" },
      moves: { host: 0, alias: 0 },
      lasting: { listed: new Set(), host: new Set(), alias: new Set() },
      madeAlias: new Set(["NXDOMAIN"]),
      verdict: new Set(["none"]),
      changes: 0,
    },
  };
}

export const latest = (model: Model): Config => model.possible.at(-1)!;

export function addressOf(machine: Machine, family: Family, addressing: number): string {
  if (family === "AAAA") return `2001:db8:e::${machine.number}`;
  return `198.51.100.${machine.number * ADDRESSINGS + addressing}`;
}

/** The machine that has the address in any configuration, as "fra1 A"; null for other addresses. */
export function ownerOf(address: string): string | null {
  const family = address.includes(":") ? "AAAA" : "A";
  const last = Number(address.split(/[.:]/).at(-1));
  const number = family === "A" ? Math.floor(last / ADDRESSINGS) : last;
  const machine = MACHINES.find((one) => one.number === number);
  return machine === undefined ? null : `${machine.id} ${family}`;
}

export const machinesWith = (family: Family): Machine[] =>
  MACHINES.filter(({ hasV6 }) => family === "A" || hasV6);

/** What a client near `pop` may get for www.example.org, once all servers know everything. */
export function allowedAnswers(
  model: Model,
  config: Config,
  pop: string,
  family: Family,
): string[] {
  const allowed = [...model.forced["fra"]!].flatMap((fra) =>
    [...model.forced["iad"]!].flatMap((iad) => {
      const usable = machinesWith(family).filter((one) => ({ fra, iad })[one.pop] !== "down");
      if (usable.length === 0) return ["NODATA"];
      const alive = usable.filter(({ id }) => !model.dead.has(`${id} ${family}`));
      // Clients prefer IPv6, and are not led past a machine that works to one that is dead.
      const worksOverV4 = ({ id, pop }: Machine) =>
        !model.dead.has(`${id} A`) && { fra, iad }[pop] !== "down";
      if (family === "AAAA" && alive.length === 0 && MACHINES.some(worksOverV4)) {
        if (!usable.some(worksOverV4)) return ["NODATA"];
      }
      const serving = alive.filter((one) => ({ fra, iad })[one.pop] === "none");
      const regular = serving.filter(({ id }) => !(config.hasStandby && id === "fra2"));
      const near = regular.filter((one) => one.pop === pop);
      const best = [near, serving, alive, usable].find((tier) => tier.length > 0)!;
      return best.map((machine) => addressOf(machine, family, config.addressing));
    }),
  );
  return [...new Set(allowed)];
}

/** The text of `source` in a zone that changes its role. */
export function sourceOf(model: Model, config: Config, zone: string): string {
  const role = config.roles[zone]!;
  if (role === "absent") return model.members.has(zone) ? "member" : "REFUSED";
  if (role === "forward" && config.isForwardClosed === true) return "REFUSED";
  return role === "secondary" ? `primary ${model.primarySerial}` : role;
}

/** Whether an address of the family has been healthy and in service since the last calm. */
export function hasGoodEndpoint({ dead, disturbed, forced }: Model, family: Family): boolean {
  return machinesWith(family).some(({ id, pop }) => {
    const isTouched = disturbed.has(`${id} ${family}`) || disturbed.has(pop);
    return !isTouched && !dead.has(`${id} ${family}`) && [...forced[pop]!].join() === "none";
  });
}

/** Whether a server may have both POPs forced down, each by another command. */
export function mayHaveNoPop({ disturbed, forced }: Model): boolean {
  return POPS.every((pop) => disturbed.has(`${pop} down`) || forced[pop]!.has("down"));
}
