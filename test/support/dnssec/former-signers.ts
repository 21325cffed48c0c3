// SPDX-License-Identifier: Apache-2.0
/** BIND and Knot as signers of a zone, and a relay that lets a validator see a change of servers. */
import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { connect, createServer } from "node:net";
import { type Site, until } from "../daemon.ts";
import { findDaemon, stopDaemon } from "../peers/peers.ts";
import { freePort } from "../ports.ts";
import { askSigned, keysOf, validate } from "./validate.ts";

export const at = (port: number) => ({ host: "127.0.0.1", port });

/** Waits until a server denies a name with a valid proof, which signers make last. */
export function untilSigned(port: number, apex: string): Promise<unknown> {
  return until(`${apex} is signed`, async () => {
    const [keys, reply] = [
      await keysOf(at(port), apex),
      await askSigned(at(port), `no.${apex}`, "A"),
    ];
    return keys.length > 0 && reply?.rcode === "NXDOMAIN" && validate(reply, keys) === null;
  });
}

function startDaemon(site: Site, name: string, args: readonly string[]): void {
  const child = spawn(findDaemon(name)!, args, { stdio: "ignore" });
  site.atEnd(() => stopDaemon(child));
}

/** It signs the file bind/zone by a policy with these statements. */
export async function startBind(site: Site, apex: string, policy: string): Promise<number> {
  const port = await freePort();
  site.write(
    "bind/named.conf",
    `options { directory "${site.path("bind")}"; pid-file none; session-keyfile none; recursion no; notify no;
  dnssec-validation no; listen-on port ${port} { 127.0.0.1; }; listen-on-v6 { none; }; };
controls {};
dnssec-policy own { ${policy} };
zone "${apex}" { type primary; file "zone"; dnssec-policy own; inline-signing yes; };
`,
  );
  startDaemon(site, "named", ["-g", "-4", "-n", "1", "-c", site.path("bind/named.conf")]);
  return port;
}

/** It signs the file knot/zone by a policy with these items. `prepare` gets the configuration first. */
export async function startKnot(
  site: Site,
  apex: string,
  policy: readonly string[],
  prepare: (config: string) => Promise<unknown> = async () => {},
): Promise<number> {
  const [port, folder] = [await freePort(), site.path("knot")];
  site.write(
    "knot/knot.conf",
    `server:\n  listen: 127.0.0.1@${port}\n  rundir: ${folder}\ndatabase:\n  storage: ${folder}
policy:\n  - id: own\n    ${policy.join("\n    ")}
zone:\n  - domain: ${apex}\n    file: ${folder}/zone\n    dnssec-signing: on\n    dnssec-policy: own\n`,
  );
  await prepare(site.path("knot/knot.conf"));
  startDaemon(site, "knotd", ["-c", site.path("knot/knot.conf")]);
  return port;
}

/** Passes each query to the port that `target` gives then. */
export async function startRelay(site: Site, target: () => number): Promise<number> {
  const port = await freePort();
  const udp = createSocket("udp4", (query, client) => {
    const out = createSocket("udp4", (reply) => {
      udp.send(reply, client.port, client.address);
      out.close();
    });
    out.unref().send(query, target(), "127.0.0.1");
  }).bind(port, "127.0.0.1");
  const tcp = createServer((client) => {
    const out = connect(target(), "127.0.0.1");
    client
      .on("error", () => out.destroy())
      .pipe(out)
      .on("error", () => client.destroy())
      .pipe(client);
  }).listen(port, "127.0.0.1");
  site.atEnd(async () => [udp.close(), tcp.close()]);
  return port;
}
