// SPDX-License-Identifier: Apache-2.0
/** Translates the output of iptables-save(8) into the firewall model of chains.ts. */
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

const BUILT_IN_CHAINS = { query: ["PREROUTING", "INPUT"], answer: ["OUTPUT", "POSTROUTING"] };
const STOPPING = /^(DROP|REJECT|[DS]NAT|REDIRECT|MASQUERADE|NETMAP|TPROXY|(NF)?QUEUE)$/;
/** Modules that decide only by their options. */
const PLAIN_MODULES = ["udp", "multiport", "conntrack", "state", "addrtype", "comment"];

/** Returns the tables by name. */
export function readIptables(saved: string, family: 4 | 6): ReadonlyMap<string, Table> {
  const tables = new Map<string, Table>();
  for (const part of saved.split(/^\*/m).slice(1)) {
    const [table = "", ...lines] = part.split("\n");
    const place = `${family === 4 ? "iptables" : "ip6tables"}, table ${table}`;
    const heads = lines
      .filter((line) => line.startsWith(":"))
      .map((line) => line.slice(1).split(" "));
    const names = new Set(heads.map(([name]) => name));
    const appended = lines.filter((line) => line.startsWith("-A "));
    const byChain = Map.groupBy(appended, (line) => line.split(" ")[1]);

    const readChain = ([name = "", policy]: readonly string[]): [string, Chain] => [
      name,
      {
        rules: (byChain.get(name) ?? []).flatMap((line) => readRule(line, place, names) ?? []),
        isEntered: (packet) =>
          packet.family === family &&
          BUILT_IN_CHAINS[packet.isAnswer ? "answer" : "query"].includes(name),
        dropsByDefault: policy === "DROP" ? `${place}: -P ${name} DROP` : null,
      },
    ];
    tables.set(table, new Map(heads.map(readChain)));
  }
  return tables;
}

/**
 * Parses one `-A` line. Returns null for a rule that decides nothing, such as one that only logs.
 */
function readRule(line: string, place: string, chains: ReadonlySet<unknown>): Rule | null {
  const words = line.match(/"(?:[^"\\]|\\.)*"|\S+/g)!.slice(2);
  const conditions: Rule["conditions"][number][] = [];

  for (const [i, option] of words.entries()) {
    const value = words[i + 1] ?? "";
    if (option === "-j" || option === "-g") {
      const action = readAction(option, value, chains);
      const namesSourcePort = words.some((word) => /^--(sports?|ports)$/.test(word));
      return action && { text: `${place}: ${line}`, conditions, action, namesSourcePort };
    }

    if (!option.startsWith("-")) continue;
    const evaluate = (packet: Packet): Truth => evaluateOption(option, value, packet);
    conditions.push(words[i - 1] === "!" ? (packet) => negate(evaluate(packet)) : evaluate);
  }
  return null;
}

function readAction(option: string, target: string, chains: ReadonlySet<unknown>): Action | null {
  if (chains.has(target)) return { kind: option === "-g" ? "goto" : "jump", chain: target };
  if (target === "ACCEPT") return { kind: "accept" };
  if (target === "RETURN") return { kind: "return" };
  return STOPPING.test(target) ? { kind: "stop" } : null;
}

/** Whether one match option of a rule holds for the packet; null if that is unknown. */
function evaluateOption(option: string, value: string, packet: Packet): Truth {
  const { isAnswer, address, port, interfaceName } = packet;
  // This machine is the source of an answer (-s, -o), and the destination of a query (-d, -i).
  const [side, direction] = isAnswer ? ["s", "o"] : ["d", "i"];
  const values = value.split(",");

  switch (option) {
    case "-m":
      return PLAIN_MODULES.includes(value) || null;
    case "--comment":
      return true;
    case "-p":
      return value === "udp";
    case `-${side}`:
      return isInNetwork(address, value);
    case `-${direction}`:
      return matchesName(interfaceName, value, "+");
    case `--${side}port`:
    case `--${side}ports`:
      return anyHolds(values.map((range) => isInRange(port, range)));
    case "--ctstate":
    case "--state":
      return values.includes(isAnswer ? "ESTABLISHED" : "NEW");
    case "--dst-type":
      return isAnswer ? null : values.includes("LOCAL");
    default:
      return null;
  }
}

function isInRange(port: number, range: string): boolean {
  const [first, last = first] = range.split(":").map(Number);
  return first! <= port && port <= last!;
}
