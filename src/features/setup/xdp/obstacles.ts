// SPDX-License-Identifier: Apache-2.0
/**
 * Adds XDP to the configuration of an installation, in memory, and checks for obstacles before
 * anything is changed: another XDP program, too many routes, too small a table, or firewall rules
 * that XDP would bypass.
 */
import { ROUTES_MAX } from "../../../runtime/dataplane/xdp/network.ts";
import type { Call } from "../../../runtime/terminal/command.ts";
import { printable } from "../../../runtime/terminal/table.ts";
import type { StatusDocument } from "../../../state/documents/documents.ts";
import { NodeEditor } from "../node-editor.ts";
import { type Installation, loadText, warn } from "../site.ts";
import { findCards, type Link, listPorts, readLinks } from "./cards.ts";
import { findBypassedRules } from "./firewall.ts";
import { hasXdpCapabilities, XDP_CAPABILITIES } from "./permissions.ts";
import { readTool } from "./tools.ts";

export interface XdpOptions {
  readonly interfaces?: string;
  readonly mode?: "native" | "generic";
  readonly replyTo?: "route" | "sender";
  readonly force?: true;
}

/** The most rules that a message lists. */
const NAMED_MAX = 10;
const MIB = 2 ** 20;

/**
 * Returns the installation with XDP configured. Prints the obstacles and throws if there are any.
 * `status` is that of the running server, or null without one.
 */
export function planXdp(
  call: Call<XdpOptions>,
  site: Installation,
  status: StatusDocument | null,
): Installation {
  const { options } = call;
  if (!hasXdpCapabilities(process.pid))
    throw new Error(`XDP needs ${XDP_CAPABILITIES.join(", ")}: run this as root`);

  // `links` are all network interfaces of the machine. `cards` are those that XDP is to use.
  const links = readLinks();
  const planned = configureXdp(site, options, links);
  const { xdp, listen } = planned.loaded.node;
  const cards = xdp.interfaces.map((name) => findLink(links, name));
  const { bypassed, missingTools } = findBypassedRules(links, cards, listen);
  for (const tool of missingTools)
    warn(call, `${tool} is not installed, so its rules were not checked`);

  // Each obstacle is a line for the operator. Replies to the sender need no routes.
  const obstacles = [
    ...cards.flatMap((card) => findOtherProgram(links, card, status)),
    ...(xdp.replyTo === "sender" ? [] : findFullRoutingTable()),
    ...findSmallTable(planned, status),
    ...(options.force ? [] : describeBypass(bypassed)),
  ];
  for (const line of obstacles) call.terminal.err(`${printable(line)}\n`);
  if (obstacles.length > 0) {
    // An interface without a refusal has this server's program attached.
    const isInUse = status?.xdp?.interfaces.some(({ refusal }) => refusal === null);
    throw new Error(
      isInUse
        ? "XDP is in use in spite of this, and nothing was changed"
        : "this is in the way of XDP, and nothing was changed",
    );
  }

  for (const rule of bypassed) warn(call, `XDP bypasses ${rule}`);
  return planned;
}

/**
 * Sets `node.xdp`. Interfaces that the configuration already names are kept, unless --interfaces
 * names others.
 */
function configureXdp(
  site: Installation,
  { interfaces, mode, replyTo }: XdpOptions,
  links: readonly Link[],
): Installation {
  const { xdp, listen } = site.loaded.node;
  const requested = interfaces?.split(",").map((name) => name.trim());
  const editor = new NodeEditor(site.text);
  if (requested !== undefined || xdp.interfaces.length === 0)
    editor.set(["xdp", "interfaces"], requested ?? findCards(links, listen));
  if (mode !== undefined) editor.set(["xdp", "mode"], mode);
  if (replyTo !== undefined) editor.set(["xdp", "replyTo"], replyTo);

  const text = editor.text();
  return { ...site, text, loaded: loadText(site.file, text) };
}

function findLink(links: readonly Link[], name: string): Link {
  const link = links.find(({ ifname }) => ifname === name);
  if (link?.link_type !== "ether") throw new Error(`there is no Ethernet interface ${name}`);
  return link;
}

/** Reports foreign XDP programs on the card, or on its ports (the members of a bond). */
function findOtherProgram(
  links: readonly Link[],
  card: Link,
  status: StatusDocument | null,
): string[] {
  const hasOwnProgram = status?.xdp?.interfaces.some(
    ({ name, refusal }) => name === card.ifname && refusal === null,
  );
  const occupiedLinks = hasOwnProgram
    ? []
    : [card, ...listPorts(links, card)].filter(({ xdp }) => xdp !== undefined);
  return occupiedLinks.map(
    ({ ifname }) =>
      `Another XDP program is attached to ${ifname}, and Azimuth never replaces one. \`ip link show ${ifname}\` names it: stop what has loaded it.`,
  );
}

function findFullRoutingTable(): string[] {
  const routes = readTool("ip", "-oneline", "route", "list", "table", "all")!;
  let count = 0;
  // Counts the lines without splitting the text, which is huge with a full BGP table.
  for (let offset = routes.indexOf("\n"); offset >= 0; offset = routes.indexOf("\n", offset + 1))
    count += 1;
  if (count <= ROUTES_MAX) return [];

  return [
    `The machine has ${count} routes, as with a full BGP table, and XDP follows at most ${ROUTES_MAX}. If every router that sends queries also forwards the answers, use \`azimuth xdp on --reply-to sender\`.`,
  ];
}

/** Reports a table of answers that would no longer fit: with XDP its default size is smaller. */
function findSmallTable({ loaded }: Installation, status: StatusDocument | null): string[] {
  const { tableMiB } = loaded.node.limits;
  const usedMiB = Math.ceil((status?.tableOctetsUsed ?? 0) / MIB);
  if (usedMiB < tableMiB) return [];
  return [
    `The table takes ${usedMiB} MiB, but would have ${tableMiB} with XDP. Set node.limits.tableMiB.`,
  ];
}

function describeBypass(rules: readonly string[]): string[] {
  if (rules.length === 0) return [];

  const more = rules.length > NAMED_MAX ? [`and ${rules.length - NAMED_MAX} more`] : [];
  return [
    "XDP answers before the firewall, so these rules would no longer apply to UDP queries:",
    ...[...rules.slice(0, NAMED_MAX), ...more].map((rule) => `  ${rule}`),
    "Use --force if every client may get answers, limited only by node.rateLimit.",
  ];
}
