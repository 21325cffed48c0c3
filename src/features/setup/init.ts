// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth init`: writes the configuration of a new server, starts it, and prints a summary. With
 * `--cluster` the server founds a cluster. `site` is the installation on this machine (site.ts).
 */
import { isIP } from "node:net";
import { apiCall } from "../../base/common/api.ts";
import { askServer } from "../../runtime/terminal/client.ts";
import type { Call } from "../../runtime/terminal/command.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import { isLoopback, type ListenAddress, listenText } from "../../state/config/listen.ts";
import { findOwnAddress } from "../../state/config/node/cluster.ts";
import {
  findDefaultAddress,
  hasPort,
  isOwnAddress,
  quoteAddress,
  splitAddress,
} from "./addresses.ts";
import { createJoinInvitation, formatInvitation, foundCluster } from "./invite.ts";
import {
  findSite,
  type Installation,
  listHostNames,
  type SetupOptions,
  warn,
  withPublicNames,
} from "./site.ts";
import {
  bringUpServer,
  controlSocketPath,
  prepareInstallation,
  serverLogLocation,
} from "./start.ts";
import { withXdp } from "./xdp/command.ts";
import { reportXdp } from "./xdp/report.ts";

const INVITATION_LIFETIME_MS = 3_600_000;

export async function runInit(call: Call<SetupOptions>): Promise<number> {
  const { terminal, options } = call;
  let site = await findSite(call);
  if (!site.isNew) {
    const next = options.cluster
      ? "to turn its server into a cluster, run `azimuth invite`"
      : "to start its server, run `azimuth serve`";
    throw new Error(`${site.file} exists already, and is left as it is: ${next}`);
  }

  // The last argument tells whether this server becomes a voter.
  site = await withPublicNames(call, site, options.cluster === true);
  if (options.xdp) site = await withXdp(call, site);

  await prepareInstallation(call, site);
  if (options.cluster) site = await foundCluster(site, options.address);
  // This writes the configuration, and starts the server unless `site.start` is "no".
  await bringUpServer(call, site);
  terminal.out(await formatSetupSummary(call, site, await createLinkFragment(call, site)));
  if (site.start === "no") return exitCodes.GOOD;

  const code = await concludeSetup(call, site);
  if (options.cluster)
    terminal.out(
      `\n${formatInvitation(site, "voter", await createJoinInvitation(call, site, "voter", INVITATION_LIFETIME_MS))}`,
    );
  else terminal.out("\nNext: azimuth zone add example.org --nameservers ns1.example.net\n");
  return code;
}

export async function concludeSetup(call: Call<SetupOptions>, site: Installation): Promise<number> {
  if (!call.options.xdp || site.start === "no") return exitCodes.GOOD;

  call.terminal.out("\n");
  return (await reportXdp(call, site)) ? exitCodes.GOOD : exitCodes.NEGATIVE;
}

/** Returns the end of a link that signs in to the console, or "" if there is no console yet. */
async function createLinkFragment({ terminal }: Call, site: Installation): Promise<string> {
  if (site.start === "no" || site.loaded.node.api === null) return "";

  const socket = controlSocketPath(site);
  const reply = await askServer(socket, apiCall("createLink"), null, terminal.user());
  return reply.kind === "document" ? new URL(reply.document.url).hash : "";
}

export async function formatSetupSummary(
  call: Call<SetupOptions>,
  site: Installation,
  linkFragment = "",
): Promise<string> {
  const { name, listen, api } = site.loaded.node;
  const { address } = call.options;
  // The address at which other servers of the cluster connect to this one. Only a voter has one.
  const advertised = findOwnAddress(site.loaded.node)?.address;
  if (address !== undefined && advertised === undefined && hasPort(address))
    warn(
      call,
      "the port of --address has no effect, because only a voter accepts connections from other servers",
    );

  const lines = [`Configuration  ${site.file}`];
  if (site.start === "no") lines.push(`Start it       azimuth serve ${site.file}`);
  else {
    const addresses = new Set(
      listen.map((listener) => (listener.every ? `*:${listener.port}` : listenText(listener))),
    );
    const how =
      site.start === "service"
        ? "as the service azimuth"
        : "in the background, until `azimuth stop` or a reboot";
    lines.unshift(`${name} answers on ${[...addresses].join(", ")}. It runs ${how}.`, "");
    lines.push(`Log            ${serverLogLocation(site)}`);
    if (site.start === "background") lines.push(`Start again    azimuth serve ${site.file}`);
  }

  if (api) {
    const host = advertised ?? (address && splitAddress(address).host);
    const links = await listConsoleLinks(site, api, host, linkFragment);
    lines.push(...links.map((link) => `Console        ${link}`));
    const how = linkFragment === "" ? "by the link from" : "by this link, once; for another, run";
    lines.push(`Sign in        ${how} \`azimuth console\``);
  }

  return lines.map((line) => `${printable(line)}\n`).join("");
}

/**
 * Returns the console's URLs. An API on loopback gets one, with a hint for an SSH tunnel. Otherwise
 * there is one for the address, and one for each host name. `host` is where other machines reach
 * this one, if that is known.
 */
async function listConsoleLinks(
  site: Installation,
  api: ListenAddress,
  host: string | undefined,
  fragment: string,
): Promise<readonly string[]> {
  const names = listHostNames(site);
  if (isLoopback(api)) {
    const tunnel = quoteAddress(`${api.port}:${listenText(api)}`);
    return [
      `http://${listenText(api)}/${fragment} (from elsewhere: ssh -L ${tunnel} ${names[0] ?? host ?? site.loaded.node.name})`,
    ];
  }

  const isBehindNat = host !== undefined && isIP(host) !== 0 && !(await isOwnAddress(host));
  // The API's own address is of no use to a browser if it is a wildcard, or behind NAT.
  const first = api.every || isBehindNat ? (host ?? (await findDefaultAddress())) : api.address;
  return Array.from(
    new Set([first, ...names]),
    (address) => `https://${listenText({ address, port: api.port })}/${fragment}`,
  );
}
