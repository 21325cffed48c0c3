// SPDX-License-Identifier: Apache-2.0
/**
 * Reports to the operator what XDP does on a running server, from the status and counters of the
 * XDP program.
 */

import { apiCall } from "../../../base/common/api.ts";
import type { Call } from "../../../runtime/terminal/command.ts";
import { request } from "../../../runtime/terminal/request.ts";
import { printable } from "../../../runtime/terminal/table.ts";
import { isLoopback } from "../../../state/config/listen.ts";
import type {
  StatusDocument,
  XdpDocument,
  XdpInterfaceDocument,
} from "../../../state/documents/documents.ts";
import type { Installation } from "../site.ts";
import { controlSocketPath, serverLogLocation, waitFor } from "../start.ts";
import { type Link, listPorts, listRelatives, readLinks } from "./cards.ts";
import { listSuspects } from "./driver.ts";

/**
 * How long to wait for a query from outside. A query from this machine would not cross the card.
 */
const WATCH_MS = 3000;

/** Null if no server answers. */
export async function readStatus(call: Call, site: Installation): Promise<StatusDocument | null> {
  const reply = await request(
    { ...call, socketPath: controlSocketPath(site) },
    apiCall("getStatus"),
  );
  return reply.kind === "document" ? reply.document : null;
}

/** Prints a line for each interface. False unless the program runs on all of them. */
export async function reportXdp(call: Call, site: Installation): Promise<boolean> {
  const readXdp = async (): Promise<XdpDocument | null> =>
    (await readStatus(call, site))?.xdp ?? null;
  const isSettled = (xdp: XdpDocument | null) => xdp?.refusal || xdp?.interfaces.length;
  const print = (line: string): void => call.terminal.out(`${printable(line)}\n`);

  await waitFor(async () => (isSettled(await readXdp()) ? "" : "it is being loaded"));
  const first = await readXdp();
  if (first === null || first.interfaces.length === 0) {
    print(
      `XDP is not used: ${first?.refusal ?? `the server has not loaded it; see ${serverLogLocation(site)}`}.`,
    );
    return false;
  }

  let last = first;
  const isWaiting = ({ refusal, answers }: XdpInterfaceDocument, i: number): boolean =>
    refusal === null && answers === first.interfaces[i]!.answers;
  const watch = async (): Promise<string> => {
    last = (await readXdp()) ?? last;
    return last.interfaces.some(isWaiting) ? "no answer" : "";
  };
  await waitFor(watch, { waitMs: WATCH_MS });

  const links = readLinks();
  for (const [i, current] of last.interfaces.entries()) {
    const card = links.find(({ ifname }) => ifname === current.name);
    const lines =
      current.refusal === null
        ? describeWork(last.mode, first.interfaces[i]!, current, suggestQuery(site, links, card))
        : describeRefusal(current, card ? [card, ...listPorts(links, card)] : []);
    lines.forEach(print);
  }
  return last.interfaces.every(({ refusal }) => refusal === null);
}

function describeWork(
  mode: XdpDocument["mode"],
  before: XdpInterfaceDocument,
  { name, answers, passed }: XdpInterfaceDocument,
  query: string,
): string[] {
  const where = `${name} in ${mode} mode`;
  if (answers > before.answers) return [`XDP answers queries on ${where}: ${answers} so far.`];

  const reasons = Object.entries(passed).filter(([, count]) => count > 0);
  const counts = reasons.map(([reason, count]) => `${reason} ${count}`).join(", ");
  const state =
    answers > 0
      ? `has answered ${answers} queries, but none in the last ${WATCH_MS / 1000} seconds`
      : "has answered no query yet";
  return [
    `XDP is attached to ${where}, and ${state}.`,
    ...(counts === ""
      ? []
      : [`  It has passed queries to the sockets for these reasons: ${counts}.`]),
    `  Run \`${query}\` on another machine, and then \`azimuth xdp check\` here.`,
  ];
}

function describeRefusal(
  { name, refusal }: XdpInterfaceDocument,
  cards: readonly Link[],
): string[] {
  const suspects = refusal!.includes("driver") ? cards.flatMap(listSuspects) : [];
  return [
    `XDP is not used on ${name}: ${refusal}.`,
    ...suspects.map((suspect) => `  ${suspect}`),
    "  The sockets answer meanwhile. Run `azimuth xdp on` to try again.",
  ];
}

function suggestQuery(
  { loaded }: Installation,
  links: readonly Link[],
  card: Link | undefined,
): string {
  const socket = loaded.node.listen.find((address) => !isLoopback(address));
  const addresses = (card ? listRelatives(links, card) : []).flatMap(({ addr_info }) => addr_info);
  const host = socket?.every
    ? addresses.find(({ scope }) => scope === "global")?.local
    : socket?.address;
  const port = socket === undefined || socket.port === 53 ? "" : ` -p ${socket.port}`;
  return `dig @${host ?? "ADDRESS"}${port} ZONE SOA`;
}
