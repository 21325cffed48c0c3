// SPDX-License-Identifier: Apache-2.0
/**
 * Translates the rules of nftables into the firewall model of chains.ts. It reads their JSON form,
 * which libnftables-json(5) describes. The model follows a typical UDP query or answer through the
 * chains. A condition yields a `Truth`: true, false, or null if it cannot be known.
 */
import { valueAt } from "../../../steering/resource/place.ts";
import { isMapping, type Written } from "../../../steering/resource/written.ts";
import {
  type Action,
  anyHolds,
  type Chain,
  isInNetwork,
  matchesName,
  negate,
  type Packet,
  type Rule,
  type Table,
  type Truth,
} from "./chains.ts";

/** A table, chain, rule, set or map. */
interface Item {
  readonly family: string;
  readonly table: string;
  readonly name: string;
  /** The number that identifies a rule in its table. */
  readonly handle: number;
  readonly flags?: string | readonly string[];
  /** For a rule: the name of its chain. */
  readonly chain?: string;
  /** For a chain: where packets enter it. A chain without a hook is reached only by a jump. */
  readonly hook?: string;
  /** For a chain: the interfaces that it is limited to. */
  readonly dev?: string | readonly string[];
  readonly policy?: string;
  /** For a rule: its statements. */
  readonly expr?: readonly Written[];
  /** For a set or map: its elements. */
  readonly elem?: readonly unknown[];
}

/** The elements of the named sets and maps of a table. */
type Sets = ReadonlyMap<string, readonly unknown[]>;

/** The hooks that an arriving query and a leaving answer pass. */
const HOOKS = {
  query: ["ingress", "prerouting", "input"],
  answer: ["output", "postrouting", "egress"],
};
/** The families of tables that see a packet, by its IP version. */
const FAMILIES = { 4: ["ip", "inet", "netdev", "bridge"], 6: ["ip6", "inet", "netdev", "bridge"] };

/**
 * Returns the active tables of `json`. `listing` is the same rule set as text, with handles;
 * messages quote it. Chains for which `isCovered` is true are never entered, because the caller
 * reads them in another form.
 */
export function readNftables(
  json: string,
  listing: string,
  isCovered: (family: string, table: string, chain: string) => boolean,
): Table[] {
  const entries: readonly Readonly<Record<string, Item>>[] = JSON.parse(json).nftables;
  const texts = readRuleTexts(listing);
  const tables = entries.flatMap((entry) => entry["table"] ?? []);

  return tables
    .filter(({ flags }) => ![flags].flat().includes("dormant"))
    .map(({ family, name: table }) => {
      const list = (kind: string): Item[] =>
        entries
          .flatMap((entry) => entry[kind] ?? [])
          .filter((item) => item.family === family && item.table === table);
      const sets = new Map(
        [...list("set"), ...list("map")].map(({ name, elem = [] }) => [name, elem]),
      );
      const rules = Map.groupBy(list("rule"), ({ chain }) => chain);

      const readChain = ({ name, hook = "", dev, policy }: Item): Chain => {
        const place = `nftables, chain ${family} ${table} ${name}`;
        const describe = (handle: number) =>
          `${place}: ${texts.get(`${family} ${table} ${handle}`)}`;
        return {
          rules: (rules.get(name) ?? []).flatMap((rule) =>
            readRule(rule.expr!, describe(rule.handle), sets),
          ),
          isEntered: (packet) =>
            HOOKS[packet.isAnswer ? "answer" : "query"].includes(hook) &&
            FAMILIES[packet.family].includes(family) &&
            [dev ?? packet.interfaceName].flat().includes(packet.interfaceName) &&
            !isCovered(family, table, name),
          dropsByDefault: policy === "drop" ? `${place}: policy drop` : null,
        };
      };
      return new Map(list("chain").map((chain) => [chain.name, readChain(chain)]));
    });
}

/** Returns the text of each rule, by family, table and handle. */
function readRuleTexts(listing: string): ReadonlyMap<string, string> {
  const texts = new Map<string, string>();
  let table = "";
  for (const line of listing.split("\n")) {
    table = /^table (\S+ \S+)/.exec(line)?.[1] ?? table;
    const [, text, handle] = /^\s+(.*) # handle (\d+)$/.exec(line) ?? [];
    if (text !== undefined) texts.set(`${table} ${handle}`, text);
  }
  return texts;
}

/** Statements that keep a packet from passing as it is: they drop it, or send it elsewhere. */
const STOPPING = [
  "drop",
  "reject",
  "dnat",
  "snat",
  "redirect",
  "masquerade",
  "tproxy",
  "queue",
  "fwd",
];
/** Statements after which every packet goes on to the next one. */
const PASSIVE = ["counter", "log", "mangle", "notrack", "dup"];

/** Returns one rule, or none if it decides nothing, or one for each element of a verdict map. */
function readRule(statements: readonly Written[], text: string, sets: Sets): Rule[] {
  const conditions: Rule["conditions"][number][] = [];
  // Whether the rule tests the source port anywhere.
  const namesSourcePort = JSON.stringify(statements).includes('"field":"sport"');

  for (const statement of statements) {
    const action = readAction(statement);
    if (action !== null) return [{ text, conditions, action, namesSourcePort }];

    const { match, vmap } = statement as Readonly<Record<string, Written | undefined>>;
    // A verdict map, such as `udp dport vmap { 53: accept }`, is rewritten as one rule for each
    // element: the statements before the map, then `udp dport == 53`, then `accept`.
    if (vmap !== undefined) {
      return listElements(vmap["data"], sets).flatMap((element) => {
        const [right, verdict] = element as [unknown, Written];
        const elementMatch = { match: { op: "==", left: vmap["key"], right } };
        return readRule(
          [...statements.slice(0, statements.indexOf(statement)), elementMatch, verdict],
          text,
          sets,
        );
      });
    }
    // A statement that is neither a match nor passive, such as a rate limit, is an unknown
    // condition.
    if (match !== undefined) conditions.push((packet) => evaluateMatch(match, packet, sets));
    else if (!PASSIVE.some((key) => key in statement)) conditions.push(() => null);
  }
  return [];
}

function readAction(statement: Written): Action | null {
  for (const kind of ["accept", "return"] as const) if (kind in statement) return { kind };
  for (const kind of ["jump", "goto"] as const) {
    if (kind in statement) return { kind, chain: String(valueAt(statement, [kind, "target"])) };
  }

  // The JSON form does not show what an iptables target does, so it is assumed to stop the packet.
  const isOpaque = valueAt(statement, ["xt", "type"]) === "target";
  return isOpaque || STOPPING.some((key) => key in statement) ? { kind: "stop" } : null;
}

/**
 * Returns the elements of a named set ("@name"), of an inline set or of a list, or else the single
 * value.
 */
function listElements(value: unknown, sets: Sets): readonly unknown[] {
  if (typeof value === "string" && value.startsWith("@")) return sets.get(value.slice(1)) ?? [];
  const elements = valueAt(value, ["set"]) ?? value;
  return Array.isArray(elements) ? elements : [elements];
}

function evaluateMatch({ op, left, right }: Written, packet: Packet, sets: Sets): Truth {
  const fieldValue = readField(left, packet);
  if (fieldValue === false || fieldValue === null) return fieldValue;
  if (op !== "==" && op !== "!=" && op !== "in") return null;

  const isAmong = anyHolds(
    listElements(right, sets).map((element) => matchesElement(fieldValue, element)),
  );
  return op === "!=" ? negate(isAmong) : isAmong;
}

/**
 * Returns the packet's value of a field: null if it is unknown, and false if the packet has no such
 * header.
 */
function readField(field: unknown, packet: Packet): string | number | false | null {
  const { isAnswer, family, address, port, interfaceName } = packet;
  const ip = family === 4 ? "ip" : "ip6";
  const header = valueAt(field, ["payload", "protocol"]) as string | undefined;
  // "th" is the transport header of any protocol.
  if (header !== undefined && !["ether", "vlan", ip, "udp", "th"].includes(header)) return false;

  // `fib` looks up a route. A reverse-path check passes every client that can be answered.
  if (valueAt(field, ["fib", "result"]) === "oif") return interfaceName;
  // The destination of a query is a local address.
  if (`${valueAt(field, ["fib", "flags"])}`.includes("daddr") && !isAnswer) return "local";
  if (header === "ether" || header === "vlan") return null;

  // The server's address and port are the source of an answer (saddr, sport, oif), and the
  // destination of a query (daddr, dport, iif). The client's side is unknown.
  const [side, direction] = isAnswer ? ["s", "o"] : ["d", "i"];
  const fields: Readonly<Record<string, string | number>> = {
    [`payload ${side}port`]: port,
    [`payload ${side}addr`]: address,
    "payload protocol": "udp",
    "payload nexthdr": "udp",
    "meta l4proto": "udp",
    "meta nfproto": `ipv${family}`,
    "meta protocol": ip,
    "meta pkttype": "host",
    [`meta ${direction}if`]: interfaceName,
    [`meta ${direction}ifname`]: interfaceName,
    "ct state": isAnswer ? "established" : "new",
  };
  // A field is written as `{ payload: { field: "dport" } }` or `{ meta: { key: "iif" } }`.
  const [kind = ""] = isMapping(field) ? Object.keys(field) : [];
  return (
    fields[`${kind} ${valueAt(field, [kind, "field"]) ?? valueAt(field, [kind, "key"])}`] ?? null
  );
}

function matchesElement(fieldValue: string | number, element: unknown): Truth {
  // A boolean tests whether the field exists, and here it does.
  if (typeof element === "boolean") return element;
  if (typeof element === "string")
    return typeof fieldValue === "string" ? matchesName(fieldValue, element, "*") : null;
  if (typeof element === "number")
    return typeof fieldValue === "number" ? fieldValue === element : null;

  const { prefix, range, elem } = element as Readonly<Record<string, unknown>>;
  // `elem` wraps a value that has options, such as a timeout.
  if (elem !== undefined) return matchesElement(fieldValue, valueAt(elem, ["val"]));
  if (prefix !== undefined)
    return isInNetwork(
      String(fieldValue),
      `${valueAt(prefix, ["addr"])}/${valueAt(prefix, ["len"])}`,
    );
  return Array.isArray(range) && typeof fieldValue === "number"
    ? range[0] <= fieldValue && fieldValue <= range[1]
    : null;
}
