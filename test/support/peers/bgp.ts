// SPDX-License-Identifier: Apache-2.0
/** BGP daemons in the namespaces of a test: what `azimuth announce` speaks to, and the router behind it. */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { launcherEnv, PATIENCE_MS, type Site } from "../daemon.ts";
import { type Net, netnsReason, type Side } from "../netns.ts";
import { LAUNCHER } from "../program.ts";
import { findDaemon } from "./peers.ts";

export const PREFIX = "198.51.100.0/24";
export const ANYCAST = "198.51.100.53";
export const PREFIX_V6 = "2001:db8:54::/48";
export const ANYCAST_V6 = "2001:db8:54::53";

/** Folders with other versions of the daemons than the system has. */
const OTHER_VERSIONS = process.env["AZIMUTH_TEST_BGP_PATH"]?.split(delimiter) ?? [];
const PATH = [...OTHER_VERSIONS, process.env["PATH"]].join(delimiter);

/** The program of this name in a folder of AZIMUTH_TEST_BGP_PATH, or else that of the system. */
export function findBgpProgram(name: string): string | null {
  const paths = OTHER_VERSIONS.map((folder) => join(folder, name));
  return paths.find((path) => existsSync(path)) ?? findDaemon(name);
}

/** Why no daemons of these names can be tried here; false if they can. */
export function bgpReason(...names: readonly string[]): string | false {
  const missing = ["bird", ...names].find((name) => findBgpProgram(name) === null);
  return missing === undefined ? netnsReason() : `${missing} is not installed`;
}

/** Runs a program in the namespace until the test ends. */
export function runInside(
  t: TestContext,
  net: Net,
  side: Side,
  command: readonly string[],
  env: NodeJS.ProcessEnv = {},
): ChildProcess {
  const [program, args] = net.inside(side, ...command);
  const options = {
    stdio: ["ignore", "ignore", "ignore"] as const,
    env: { ...launcherEnv(), PATH, ...env },
  };
  const child = spawn(program, args, { ...options, stdio: [...options.stdio] });
  const ended = new Promise((done) => child.once("exit", done));
  t.after(async () => {
    child.kill();
    await ended;
  });
  return child;
}

export function runVerb(t: TestContext, net: Net, verb: string, configFile: string): ChildProcess {
  return runInside(t, net, net.server, [process.execPath, LAUNCHER, verb, configFile]);
}

const SESSION = "connect delay time 1; connect retry time 1; error wait time 1,1;";

/** BIRD beside the server: `protocols` have the routes, for IPv6 if the name ends in 6. */
export function startBird(
  t: TestContext,
  net: Net,
  site: Site,
  protocols: readonly string[],
): string {
  // The router gets a network of its own from each protocol, so that it can count them.
  const statics = protocols.map((name, i) => {
    const routes = name.endsWith("6")
      ? `ipv6; route ${PREFIX_V6} blackhole;`
      : `ipv4; route ${PREFIX} blackhole; route 198.51.${101 + i}.0/24 blackhole;`;
    return `protocol static ${name} { disabled; ${routes} }`;
  });
  const text = [
    `router id ${net.server.v4};`,
    "protocol device {}",
    ...statics,
    `protocol bgp edge { local ${net.server.v4} as 64512; neighbor ${net.client.v4} as 64500; ${SESSION}`,
    `  ipv4 { import none; export where source = RTS_STATIC && net != ${PREFIX}; }; }`,
  ];
  site.write("bird.conf", text.join("\n"));
  const [config, socket, pid] = ["bird.conf", "bird.ctl", "bird.pid"].map(site.path);
  runInside(t, net, net.server, ["bird", "-f", "-c", config!, "-s", socket!, "-P", pid!]);
  return socket!;
}

export interface Router {
  /** How many usable routes it has learned. */
  count(): number;
  /** Resolves when it has so many. */
  has(count: number): Promise<void>;
}

export interface RouterWish {
  /** It passes on the route of another site with the same prefix. */
  readonly hasOtherSite?: boolean;
  /** It takes IPv6 routes too, in a session over this family. */
  readonly v6Over?: "v4" | "v6";
}

/** BIRD as the router of a provider, which hears of the routes by BGP. */
export function startRouter(t: TestContext, net: Net, site: Site, wish: RouterWish = {}): Router {
  const session = (name: string, family: "v4" | "v6", channels: readonly string[]): string =>
    `protocol bgp ${name} { local ${net.client[family]} as 64500; neighbor ${net.server[family]} as 64512;
      ${SESSION} ${channels.map((one) => `${one} { import all; export where proto = "elsewhere"; };`).join(" ")} }`;
  const text = [
    `router id ${net.client.v4};`,
    "protocol device {}",
    wish.hasOtherSite ? `protocol static elsewhere { ipv4; route ${PREFIX} blackhole; }` : "",
    session("site", "v4", wish.v6Over === "v4" ? ["ipv4", "ipv6"] : ["ipv4"]),
    wish.v6Over === "v6" ? session("site6", "v6", ["ipv6"]) : "",
  ];
  site.write("router.conf", text.join("\n"));
  const [config, socket, pid] = ["router.conf", "router.ctl", "router.pid"].map(site.path);
  runInside(t, net, net.client, ["bird", "-f", "-c", config!, "-s", socket!, "-P", pid!]);
  const count = (): number => {
    const { stdout } = spawnSync("birdc", ["-s", socket!, "show", "route"], { encoding: "utf8" });
    return stdout.match(/\bunicast \[site/g)?.length ?? 0;
  };
  return {
    count,
    async has(wanted) {
      const deadline = Date.now() + PATIENCE_MS;
      while (count() !== wanted) {
        if (Date.now() > deadline)
          throw new Error(`the router has ${count()} routes, not ${wanted}`);
        await pause(250);
      }
    },
  };
}
