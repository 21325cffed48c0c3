// SPDX-License-Identifier: Apache-2.0
/** `azimuth init`. */
import { isLoopback, listenText } from "../../config/listen.ts";
import type { Call } from "../../terminal/command.ts";
import { printable } from "../../terminal/table.ts";
import { exitCodes } from "../../terminal/verb-rows.ts";
import { usualAddress } from "./addresses.ts";
import { asFounder, invitation, invitationText } from "./invite.ts";
import { findSite, type SetupOptions, type Site } from "./site.ts";
import { bringUp, logOf, prepare } from "./start.ts";

const INVITED_MS = 3_600_000;

export async function runInit(call: Call<SetupOptions>): Promise<number> {
  const { terminal, options } = call;
  let site = await findSite(call);
  if (!site.isNew) {
    const next = options.cluster
      ? "`azimuth invite` makes its server a cluster"
      : "`azimuth serve` runs it";
    throw new Error(`${site.file} exists already, and is left as it is: ${next}`);
  }
  await prepare(call, site);
  if (options.cluster) site = await asFounder(site, options.address);
  await bringUp(call, site);
  terminal.out(await summary(site));
  if (site.start === "no") return exitCodes.GOOD;
  if (options.cluster)
    terminal.out(`\n${invitationText("voter", await invitation(call, site, "voter", INVITED_MS))}`);
  else terminal.out("\nNext: azimuth zone add example.org --nameservers ns1.example.net\n");
  return exitCodes.GOOD;
}

export async function summary(site: Site): Promise<string> {
  const { name, listen, api } = site.loaded.node;
  const lines = [`Configuration  ${site.file}`];
  if (site.start === "no") lines.push(`Start it       azimuth serve ${site.file}`);
  else {
    const addresses = new Set(listen.map((one) => (one.every ? `*:${one.port}` : listenText(one))));
    const how =
      site.start === "service"
        ? "as the service azimuth"
        : "in the background, until `azimuth stop` or a reboot";
    lines.unshift(`${name} answers on ${[...addresses].join(", ")}. It runs ${how}.`, "");
    lines.push(`Log            ${logOf(site)}`);
    if (site.start === "background") lines.push(`Start again    azimuth serve ${site.file}`);
  }
  if (api) {
    const place = api.every ? `${await usualAddress()}:${api.port}` : listenText(api);
    const tunnel = `(from elsewhere: ssh -L ${api.port}:${place} ${name})`;
    lines.push(
      `Console        ${isLoopback(api) ? `http://${place}/ ${tunnel}` : `https://${place}/`}`,
    );
    lines.push("Sign in        with the token from `azimuth token add NAME --role admin`");
  }
  return lines.map((line) => `${printable(line)}\n`).join("");
}
