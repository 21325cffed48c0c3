// SPDX-License-Identifier: Apache-2.0
/** Writers of records, by API, UPDATE and ACME, and what the model learns from their results. */
import { askText } from "./dns.ts";
import { TSIG_SECRET } from "./files.ts";
import { Broken, forAll, slowdown } from "./patience.ts";
import { api, command, type Server } from "./server.ts";
import { run } from "./system.ts";
import { running, type World } from "./world.ts";

/** `failed`: it may still take effect. */
export type Result = "done" | "refused" | "failed";

export interface Write {
  readonly server: Server;
  /** What the name has afterwards; "NXDOMAIN" for nothing. */
  readonly text: string;
  readonly result: Result;
  /** Servers that the reply names as not reached; not given if it cannot name any. */
  readonly absent?: readonly string[];
}

export async function put(
  world: World,
  server: Server,
  name: string,
  text: string,
): Promise<Write> {
  const path = `/api/v1/zones/dynamic.example/records/${name}/TXT`;
  const { status, text: reply } = await api(server, "PUT", path, { ttl: 60, data: [text] });
  world.note(`${server.name}: PUT ${name} "${text}" → ${status}: ${reply}`);
  const isRefused = status >= 400 && status < 500;
  if (status === 200)
    return { server, text, result: "done", absent: JSON.parse(reply).absent ?? [] };
  return { server, text, result: isRefused ? "refused" : "failed" };
}

export async function update(
  world: World,
  server: Server,
  name: string,
  text: string,
): Promise<Write> {
  const zone = name.slice(name.indexOf(".") + 1);
  const input = `server ${server.host.v4}\nzone ${zone}\ndelete ${name} TXT\nadd ${name} 60 TXT ${text}\nsend\n`;
  const line = ["nsupdate", "-v", "-t", "60", "-y", `hmac-sha256:update:${TSIG_SECRET}`];
  const { code, text: output } = await run(line, { input, timeoutMs: 90_000 });
  world.note(`${server.name}: nsupdate ${name} ${text} → ${code}: ${output}`);
  return { server, text, result: code === 0 ? "done" : "failed" };
}

/** `args` are those after `azimuth acme`. */
export async function acme(world: World, server: Server, args: readonly string[]): Promise<Result> {
  const { code, text } = await command(world, server, ["acme", ...args]);
  if (code === 2) throw new Broken("D2", "the commands of the manual are valid", text);
  return code === 0 ? "done" : "failed";
}

/** Tells the model of writes that were made at the same time. Any of them may be the last. */
export async function record(world: World, name: string, writes: readonly Write[]): Promise<void> {
  const { records, doubtful } = world.model;
  const textsOf = (result: Result) =>
    writes.filter((one) => one.result === result).map(({ text }) => text);
  const late = [...(doubtful.get(name) ?? []), ...textsOf("failed")];
  doubtful.set(name, late);
  const done = textsOf("done");
  const texts = done.length > 0 ? done : (records.get(name) ?? ["NXDOMAIN"]);
  records.set(name, new Set([...texts, ...late]));
  await expectWritten(world, name, writes, [...records.get(name)!]);
}

/** What is acknowledged must be served at once, by every server that could be reached. */
export async function expectWritten(
  world: World,
  name: string,
  writes: readonly Write[],
  texts: readonly string[],
): Promise<void> {
  const writers = writes.filter(({ result }) => result === "done").map(({ server }) => server);
  if (writers.length === 0) return;
  const follower = writers.find(({ kind }) => kind === "relay" || kind === "follower");
  if (follower) throw new Broken("D2", "a follower refuses changes", `${follower.name} took one`);
  // On a busy machine a slow server counts as not reached.
  const isAwaited = ({ name }: Server) =>
    writes.every(({ absent }) => (absent ? !absent.includes(name) : slowdown() === 1));
  const others = reachable(world).filter(isAwaited);
  const objection = await forAll([...new Set([...writers, ...others])], async (one) => {
    const served = await askText(one.host.v4, name);
    const isRight = served === "TIMEOUT" || texts.includes(served);
    return isRight ? null : `${one.name}: ${name} is "${served}", not "${texts}"`;
  });
  if (objection !== null) {
    throw new Broken("D2", "an acknowledged record is served as it was sent", objection);
  }
}

/** Servers that no trouble separates from the others, or keeps from storing a change. */
function reachable(world: World): Server[] {
  const things = [...world.broken].filter((thing) => !/ (log|typo|address)$/.test(thing));
  if (things.some((thing) => ["network", "etcd", "membership"].includes(thing))) return [];
  const isTroubled = ({ name }: Server) => things.some((thing) => thing.startsWith(`${name} `));
  // A follower may have been connected to any of them.
  const hasTroubled = world.servers.some(isTroubled);
  return running(world).filter((one) => (one.kind === "member" ? !isTroubled(one) : !hasTroubled));
}
