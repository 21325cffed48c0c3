// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth xdp on`, `off` and `check`: turns the answering of queries in the Linux kernel (XDP) on
 * or off for the server on this machine, or reports what would prevent it.
 */
import type { Call } from "../../../runtime/terminal/command.ts";
import { printable } from "../../../runtime/terminal/table.ts";
import { exitCodes } from "../../../runtime/terminal/verb-rows.ts";
import { findServerPid } from "../../../runtime/threads/claim.ts";
import { NodeEditor } from "../node-editor.ts";
import { findSite, type Installation, loadText, type SetupOptions } from "../site.ts";
import { bringUpServer, isRunning, prepareInstallation } from "../start.ts";
import { canUseSystemd, isServiceProcess, removeDropIn } from "../systemd.ts";
import { listPorts, readLinks } from "./cards.ts";
import { listSuspects } from "./driver.ts";
import { planXdp, type XdpOptions } from "./obstacles.ts";
import { hasXdpCapabilities, XDP_DROP_IN } from "./permissions.ts";
import { readStatus, reportXdp } from "./report.ts";

type XdpCall = Call<SetupOptions & XdpOptions>;

export async function runXdp(call: XdpCall, file: string): Promise<number> {
  const site = withPresentStart(await findSite(call, file));
  const run = { on: turnOn, off: turnOff, check }[call.args[0] as "on" | "off" | "check"];
  return (await run(call, site)) ? exitCodes.GOOD : exitCodes.NEGATIVE;
}

/** Keeps the way in which a running server was started: as a service, or in the background. */
function withPresentStart(site: Installation): Installation {
  const pid = findServerPid(site.loaded.node.stateFolder);
  if (pid === null || site.start === "no") return site;
  return { ...site, start: isServiceProcess(pid) ? "service" : "background" };
}

/**
 * Returns the installation with XDP configured, for `init --xdp`, `join --xdp` and `xdp on`. It
 * writes nothing, and throws if something prevents XDP.
 */
export async function withXdp(call: XdpCall, original: Installation): Promise<Installation> {
  const pid = findServerPid(original.loaded.node.stateFolder);
  const site = planXdp(call, original, pid === null ? null : await readStatus(call, original));
  if (pid === null || hasXdpCapabilities(pid) || site.start === "no")
    return { ...site, grantsXdp: true };

  // A process cannot gain capabilities, and a new program that it starts has no more than it has.
  if (!isServiceProcess(pid) || site.start !== "service")
    throw new Error(
      "the running server lacks the capabilities for XDP: run `azimuth stop`, and repeat this command",
    );
  return { ...site, grantsXdp: true, mustRestart: true };
}

async function turnOn(call: XdpCall, original: Installation): Promise<boolean> {
  const site = await withXdp(call, original);
  const { xdp } = (await readStatus(call, site)) ?? {};
  const isInUse = xdp?.refusal === null && xdp.interfaces.every(({ refusal }) => refusal === null);

  if (!isInUse || site.text !== original.text) {
    await prepareInstallation(call, site);
    await bringUpServer(call, site);
  }
  if (site.start !== "no") return reportXdp(call, site);

  print(
    call,
    `XDP will be tried on ${site.loaded.node.xdp.interfaces.join(", ")} at the next start.`,
  );
  return true;
}

async function turnOff(call: XdpCall, site: Installation): Promise<boolean> {
  const editor = new NodeEditor(site.text);
  editor.set(["xdp"], undefined);
  const text = editor.text();

  const isInUse = Boolean((await readStatus(call, site))?.xdp);
  const start = isRunning(site) ? site.start : "no";
  if (text !== site.text || isInUse)
    await bringUpServer(call, { ...site, text, start, loaded: loadText(site.file, text) });

  if (site.start === "service" && canUseSystemd()) removeDropIn(XDP_DROP_IN);
  print(
    call,
    start === "no"
      ? "XDP is off from the next start."
      : "XDP is off. The sockets answer all queries.",
  );
  return true;
}

async function check(call: XdpCall, site: Installation): Promise<boolean> {
  const status = await readStatus(call, site);
  const isWorking = status?.xdp ? await reportXdp(call, site) : null;
  const { interfaces } = planXdp(call, site, status).loaded.node.xdp;
  if (isWorking !== null) return isWorking;

  print(call, `XDP is not in use. \`azimuth xdp on\` would try it on ${interfaces.join(", ")}.`);
  const links = readLinks();
  const cards = links.filter(({ ifname }) => interfaces.includes(ifname));
  const suspects = cards.flatMap((card) => [card, ...listPorts(links, card)]).flatMap(listSuspects);
  if (suspects.length > 0) print(call, "Some drivers refuse it for these reasons:");
  for (const suspect of suspects) print(call, `  ${suspect}`);
  return true;
}

const print = ({ terminal }: Call, line: string): void => terminal.out(`${printable(line)}\n`);
