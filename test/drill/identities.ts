// SPDX-License-Identifier: Apache-2.0
/** A cluster that issues its own certificates: as if its servers had joined long ago, and joins and renewals since. */
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { cpSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "./patience.ts";
import type { Row } from "./row.ts";
import { command, type Server } from "./server.ts";
import { canShiftClock, type Outcome, shiftedClock } from "./system.ts";
import { deciders, running, type World } from "./world.ts";

const NEW_KEY = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";

export const identityOf = ({ state }: Server, file = ""): string => join(state, "identity", file);
const roleOf = ({ kind }: Server): string => (kind === "member" ? "voter" : "follower");

function openssl({ folder }: World, age: string, line: string): string {
  const env = { ...process.env, ...shiftedClock(age) };
  return execFileSync("openssl", line.split(" "), { cwd: folder, env, stdio: "pipe" }).toString();
}

function certificateOf(world: World, server: Server, age: string): string {
  const { name } = server;
  const names = `-subj /OU=${roleOf(server)}/CN=${name} -addext subjectAltName=DNS:${name}`;
  const line = `req -x509 -key ${name}.key -CA ca.pem -CAkey ca.key -days 365 ${names}`;
  return openssl(world, age, `${line} -addext basicConstraints=CA:FALSE`);
}

export function writeIdentities(world: World): void {
  const { folder, servers } = world;
  openssl(
    world,
    "-400d",
    `req -x509 ${NEW_KEY} -days 9000 -subj /CN=drill -keyout ca.key -out ca.pem`,
  );
  const members = servers.map((server) => {
    const { name, kind, host } = server;
    const certificate = certificateOf(world, server, "-1d");
    mkdirSync(identityOf(server));
    writeFileSync(identityOf(server, "server.pem"), certificate);
    cpSync(join(folder, `${name}.key`), identityOf(server, "server.key"));
    for (const file of kind === "member" ? ["ca.pem", "ca.key"] : ["ca.pem"])
      cpSync(join(folder, file), identityOf(server, file));
    const key = new X509Certificate(certificate).publicKey.export({ type: "spki", format: "der" });
    const address = kind === "member" ? `${host.v4}:5301` : "";
    return { name, role: roleOf(server), key: key.toString("base64"), address, generation: 1 };
  });
  for (const server of servers)
    writeFileSync(identityOf(server, "members.json"), JSON.stringify(members));
}

/** `more`: options of `join`. */
export async function joinByToken(
  world: World,
  server: Server,
  voter: Server,
  ...more: string[]
): Promise<Outcome> {
  const invited = await command(world, voter, ["invite", roleOf(server), "--quiet"]);
  if (invited.code !== 0) return invited;
  return command(world, server, [
    "join",
    voter.host.v4,
    invited.text.trim(),
    "--start",
    "no",
    ...more,
  ]);
}

/** False on a full disk. */
export function ageCertificate(world: World, server: Server): boolean {
  try {
    writeFileSync(identityOf(server, "aged"), certificateOf(world, server, "-300d"));
    renameSync(identityOf(server, "aged"), identityOf(server, "server.pem"));
    return true;
  } catch {
    return false;
  }
}

export function lacksRenewal(server: Server): string | null {
  const { validTo } = new X509Certificate(readFileSync(identityOf(server, "server.pem")));
  const isNew = Date.parse(validTo) > Date.now() + 300 * 86_400_000;
  return isNew ? null : `the certificate of ${server.name} ends on ${validTo}`;
}

export const identityActions: readonly Row[] = [
  {
    name: "a certificate grows old",
    fits: (shape) => shape.hasTokens === true,
    run(world, dice) {
      const server = dice.pick(world.servers);
      if (!canShiftClock || !ageCertificate(world, server)) return false;
      world.repairs.push(() =>
        eventually("D1", "certificates are renewed", () => lacksRenewal(server)),
      );
      return true;
    },
  },
  {
    name: "join again",
    fits: (shape) => shape.hasTokens === true,
    async run(world, dice) {
      if (deciders(world).length < 2) return false;
      const server = dice.pick(running(world));
      const voter = dice.pick(deciders(world).filter((one) => one !== server));
      // The other rows count on three votes.
      if (world.broken.size === 0 && server.kind !== "member")
        await command(world, voter, ["fleet", "remove", server.name]);
      const { code, text } = await joinByToken(world, server, voter);
      if (code !== 0) world.failures.push(text);
      if (world.broken.size > 0 || code !== 0) return true;
      await eventually("D1", "a server that has joined again is back", async () => {
        const { code, text } = await command(world, server, ["fleet"]);
        return code === 0 || /follows/.test(text) ? null : text;
      });
      return true;
    },
  },
];
