// SPDX-License-Identifier: Apache-2.0
/**
 * Defines the commands that set up a server or a cluster: init, invite, join, move, xdp and
 * install-agent. They act on the local machine. Each of the `handlers` is loaded when its command
 * runs, and reaches it as `call.actions`.
 */

import { SERVER_NAME } from "../../cluster/identity/token.ts";
import { durationCheck, must, serverAddressCheck } from "../../runtime/terminal/checks.ts";
import {
  type Call,
  type Commands,
  lazy,
  type Verb,
  withActions,
  withConfig,
} from "../../runtime/terminal/command.ts";
import { refuse } from "../../runtime/terminal/context.ts";
import { config, json, type OptionRow } from "../../runtime/terminal/verb-rows.ts";
import { parseListen } from "../../state/config/listen.ts";
import type { AgentSetupOptions } from "./install-agent.ts";
import type { SetupOptions } from "./site.ts";
import type { XdpOptions } from "./xdp/obstacles.ts";

const handlers = {
  runInit: lazy(async () => (await import("./init.ts")).runInit),
  runInvite: lazy(async () => (await import("./invite.ts")).runInvite),
  runMove: lazy(async () => (await import("./move.ts")).runMove),
  runJoin: lazy(async () => (await import("./join.ts")).runJoin),
  runXdp: lazy(async () => (await import("./xdp/command.ts")).runXdp),
  runInstallAgent: lazy(async () => (await import("./install-agent.ts")).runInstallAgent),
};

export type SetupActions = typeof handlers;

const address: OptionRow = {
  flags: "--address <address>",
  doc: "IP address at which others reach this server: behind NAT, the public one. For a voter, with a TCP port if that is not 5301. Default: the address that this machine sends from.",
};

const start: OptionRow = {
  flags: "--start <how>",
  choices: ["service", "background", "no"],
  doc: "How to start the program. Default: `service` for root on a machine with systemd, otherwise `background`.",
};

const FORCES_XDP = "Use XDP although it bypasses rules of the firewall.";

const newServerOptions: readonly OptionRow[] = [
  {
    flags: "--name <name>",
    check: must((text) => SERVER_NAME.test(text), "It must be a host name, such as ns1."),
    doc: "Name of this server. Default: the first label of its host name.",
  },
  {
    flags: "--listen <addresses>",
    check: must(
      (text) => text.split(",").every((entry) => typeof parseListen(entry.trim()) !== "string"),
      "It must be addresses with ports, such as 192.0.2.53:53,[2001:db8::53]:53.",
    ),
    doc: "Where to answer queries, separated by commas. Default: `*:53`, or `*:5300` for a user who may not use port 53.",
  },
  address,
  {
    flags: "--host-names <names>",
    doc: "Host names of this server, separated by commas, for the certificate of the API, links and invitations.",
  },
  {
    flags: "--api <address>",
    check: must(
      (text) => typeof parseListen(text) !== "string",
      "It must be an address with a port.",
    ),
    doc: "Where the console and the API listen. Default: 127.0.0.1:8443.",
  },
  start,
  {
    flags: "--xdp",
    doc: "Answer queries with XDP, as `azimuth xdp on` does.",
  },
  {
    flags: "--state <folder>",
    doc: "State folder. Default: /var/lib/azimuth for a configuration in /etc/azimuth, otherwise `state` beside it.",
  },
  {
    ...config,
    doc: "Configuration to write. Default: /etc/azimuth/azimuth.yaml for root, otherwise ./azimuth.yaml.",
  },
];

/**
 * `negative` says when a command ends with the exit code for a negative outcome. `withConfig` finds
 * the configuration file, and passes its path on; its second argument is a file that the command
 * names itself.
 */
const verbs: readonly Verb<SetupActions>[] = [
  {
    name: "init",
    summary: "set up and start a new server",
    doc: "Writes a short configuration with safe settings, starts the server, and prints the address of its console. An existing configuration is left alone, unless it is the empty one of the Debian package.",
    arguments: [],
    options: [
      {
        flags: "--cluster",
        doc: "Make it the first server of a cluster, and print the command with which others join.",
      },
      ...newServerOptions,
      { flags: "--force", doc: FORCES_XDP },
    ],
    negative:
      "there is a configuration already, a port is in use, the server did not start, or XDP cannot be used",
    examples: [
      { line: "azimuth init", doc: "a single server" },
      { line: "azimuth init --cluster", doc: "the first of several" },
    ],
    run: (call: Call<SetupOptions, SetupActions>) =>
      runAndReportErrors(call, () => call.actions.runInit(call)),
  },
  {
    name: "invite",
    summary: "print the command with which another server joins",
    doc: "Makes a join token for one server. A single server first becomes a cluster of one, without losing a query: its files become revision 1, and later edits need `azimuth apply`.",
    arguments: [
      {
        name: "role",
        required: false,
        values: ["voter", "follower"],
        doc: "A `voter`, the default, accepts changes and has the DNSSEC keys. A `follower` only answers queries.",
      },
    ],
    options: [
      {
        flags: "--expires <duration>",
        check: durationCheck,
        default: "1h",
        doc: "How long the token is valid.",
      },
      { flags: "--once", doc: "Only one server can use the token. This is the default." },
      { flags: "--many", doc: "Any number of servers can use the token until it expires." },
      { flags: "--list", doc: "List the valid join tokens instead." },
      {
        flags: "--revoke [id]",
        doc: "Revoke a join token instead: give its id, or the token itself. Without either, all are revoked. Servers that have joined stay.",
      },
      { flags: "-q, --quiet", doc: "Print only the token." },
      address,
      config,
      json,
    ],
    negative:
      "this server is a follower, its cluster has your own certificates or etcd, there is no majority, or there is no such token",
    examples: [
      { line: "azimuth invite", doc: "for another voter" },
      { line: "azimuth invite follower --many --expires 7d", doc: "for edge servers" },
      { line: "azimuth invite --revoke 3fa91c07", doc: "by its id in `azimuth invite --list`" },
    ],
    run: (call: Call<SetupOptions, SetupActions>) =>
      withConfig(call, undefined, (file) =>
        runAndReportErrors(call, () => call.actions.runInvite(call, file)),
      ),
  },
  {
    name: "join",
    summary: "set up this server as a part of a cluster",
    doc: "Gets a certificate from a voter, writes the configuration, starts the server, and waits until it serves what the cluster does. The token decides whether it becomes a voter or a follower. The command can be repeated.",
    arguments: [
      {
        name: "address",
        required: true,
        doc: "Address of any voter, with a port if that is not 5301.",
      },
      {
        name: "token",
        required: true,
        doc: "The join token from `azimuth invite`, or `-` to read it from standard input.",
      },
    ],
    options: [
      ...newServerOptions,
      {
        flags: "--force",
        doc: `Join although the configuration has zones. Those that the cluster lacks are no longer served. ${FORCES_XDP}`,
      },
    ],
    negative:
      "the token is wrong, expired or revoked, the name or a port is taken, the servers cannot reach each other, or XDP cannot be used",
    examples: [
      { line: "azimuth join 192.0.2.53 TOKEN", doc: "as `azimuth invite` has printed it" },
    ],
    run: (call: Call<SetupOptions, SetupActions>) =>
      runAndReportErrors(call, () => call.actions.runJoin(call)),
  },
  {
    name: "move",
    summary: "give this server a new address",
    doc: "Changes the address in the configuration, in the certificate of the API and in the cluster. A running server hands over to a new process, as in `azimuth upgrade`. It works for voters, followers and single servers, and can be repeated.",
    arguments: [
      {
        name: "address",
        required: true,
        check: serverAddressCheck,
        doc: "The new IP address: behind NAT, the public one. With a port if that of the cluster changes too.",
      },
    ],
    options: [
      {
        flags: "--from <address>",
        check: serverAddressCheck,
        doc: "The address to stop listening on. Default: the one that this machine has lost.",
      },
      {
        flags: "--of <name>",
        doc: "Tell this server the new address of that voter or relay instead.",
      },
      config,
    ],
    negative: "the address is taken, or the servers cannot reach each other",
    examples: [
      { line: "azimuth move 192.0.2.64", doc: "on the server whose address has changed" },
      {
        line: "azimuth move 192.0.2.64 --of ns1",
        doc: "on a follower whose only voter, ns1, has moved",
      },
    ],
    run: (call: Call<SetupOptions, SetupActions>) =>
      withConfig(call, undefined, (file) =>
        runAndReportErrors(call, () => call.actions.runMove(call, file)),
      ),
  },
  {
    name: "xdp",
    summary: "answer queries in the Linux kernel with XDP",
    doc: "Finds the network card, writes `node.xdp`, grants the capabilities, and reports what XDP answers. The service is restarted if it lacks the capabilities. It names what is in the way, and stops before it bypasses a rule of the firewall.",
    arguments: [
      {
        name: "action",
        required: true,
        values: ["on", "off", "check"],
        doc: "What to do. `check` changes nothing: it reports what XDP answers, and what is in its way.",
      },
    ],
    options: [
      {
        flags: "--interfaces <names>",
        doc: "Network cards, separated by commas. Default: those in the configuration, or those on which queries arrive.",
      },
      {
        flags: "--mode <mode>",
        choices: ["native", "generic"],
        doc: "Sets `node.xdp.mode`. `generic` works with any driver, but saves less.",
      },
      {
        flags: "--reply-to <whom>",
        choices: ["route", "sender"],
        doc: "Sets `node.xdp.replyTo`. `sender` is for machines with a full BGP table.",
      },
      { flags: "--force", doc: FORCES_XDP },
      start,
      config,
    ],
    negative: "something is in the way of XDP, or the server could not attach it",
    examples: [
      { line: "azimuth xdp on", doc: "on an installed server" },
      { line: "azimuth xdp check", doc: "before that, or after a change of the firewall" },
    ],
    run: (call: Call<SetupOptions & XdpOptions, SetupActions>) =>
      withConfig(call, undefined, (file) =>
        runAndReportErrors(call, () => call.actions.runXdp(call, file)),
      ),
  },
  {
    name: "install-agent",
    summary: "set up and start the agent on an edge server",
    doc: "Writes the token and a configuration for an agent that reports load and the latencies of clients. It starts the agent, waits for a report, and prints what the name servers need. It warns if the agent cannot see the connections of clients. The command can be repeated, and replaces no other configuration.",
    arguments: [
      {
        name: "token",
        required: true,
        doc: "The secret that name servers present, such as from `openssl rand -hex 32`; `-` for standard input.",
      },
    ],
    options: [
      { flags: "--listen <address>", doc: "Where the agent answers. Default: `*:8080`." },
      {
        flags: "--ports <ports>",
        doc: "TCP ports on which this machine serves clients, separated by commas. Default: 80,443.",
      },
      start,
      {
        ...config,
        doc: "Configuration to write. Default: /etc/azimuth/agent.yaml for root, otherwise ./agent.yaml.",
      },
    ],
    negative: "there is another configuration or token already, or the agent did not start",
    examples: [
      {
        line: "azimuth install-agent - --ports 443",
        doc: "on each edge server, with the token as input",
      },
    ],
    run: (call: Call<AgentSetupOptions, SetupActions>) =>
      runAndReportErrors(call, () => call.actions.runInstallAgent(call)),
  },
];

export const commands: Commands = { heading: "Run", verbs: withActions(handlers, verbs) };

const REMEDIES: Readonly<Record<string, string>> = {
  EACCES: ". Run this as root, or as the user of the server",
  ENOSPC: ". Free some space for the configuration and the state folder, and repeat this command",
};

/**
 * Runs a command, and prints a thrown error as a refusal. The commands throw errors with a message
 * for the operator, or system errors. A TypeError is a bug, and is thrown again.
 */
async function runAndReportErrors(call: Call, run: () => Promise<number>): Promise<number> {
  try {
    return await run();
  } catch (error) {
    if (error instanceof TypeError) throw error;
    const { message, code } = error as NodeJS.ErrnoException;
    return refuse(call, { error: message + (REMEDIES[code ?? ""] ?? "") });
  }
}
