// SPDX-License-Identifier: Apache-2.0
/** Writers of records, by API, UPDATE and ACME, and what the model learns from their results. */
import { askText } from "./dns.ts";
import { TSIG_SECRET } from "./files.ts";
import { Broken, forAll, slowdown } from "./patience.ts";
import { api, command, type Reply, type Server } from "./server.ts";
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
  /** An UPDATE, which a follower passes on. */
  readonly isSigned?: true;
}

/** What the reply to a request of the API says about its change. */
export function outcomeOf({ status, text }: Reply): Pick<Write, "result" | "absent"> {
  if (status < 200 || status >= 500) return { result: "failed" };
  if (status >= 300) return { result: "refused" };
  return { result: "done", absent: JSON.parse(text || "{}").absent ?? [] };
}

/** The text "NXDOMAIN" removes the record. */
export async function put(
  world: World,
  server: Server,
  name: string,
  text: string,
): Promise<Write> {
  const path = `/api/v1/zones/dynamic.example/records/${name}/TXT`;
  const reply = await (text === "NXDOMAIN"
    ? api(server, "DELETE", path)
    : api(server, "PUT", path, { ttl: 60, data: [text] }));
  world.note(`${server.name}: PUT ${name} "${text}" → ${reply.status}: ${reply.text}`);
  return { server, text, ...outcomeOf(reply) };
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
  return { server, text, result: code === 0 ? "done" : "failed", isSigned: true };
}

/** `args` are those after `azimuth acme`. */
export async function acme(world: World, server: Server, args: readonly string[]): Promise<Result> {
  const { code, text } = await command(world, server, ["acme", ...args]);
  if (code === 2) throw new Broken("D2", "the commands of the manual are valid", text);
  return code === 0 ? "done" : "failed";
}

/** The values that `key` may have after writes that were made at the same time. Any may be the last. */
export function valuesAfter(
  world: World,
  key: string,
  before: Iterable<string>,
  writes: readonly Write[],
): Set<string> {
  const { doubtful } = world.model;
  const textsOf = (result: Result) =>
    writes.filter((one) => one.result === result).map(({ text }) => text);
  const late = [...(doubtful.get(key) ?? []), ...textsOf("failed")];
  doubtful.set(key, late);
  for (const { server, result } of writes) {
    if (result !== "done" && !isFollower(server)) world.failures.push(`${key} on ${server.name}`);
  }
  const done = textsOf("done");
  return new Set([...(done.length > 0 ? done : before), ...late]);
}

/** Tells the model of writes of one name. `none`: its answer before the first one. */
export async function record(
  world: World,
  name: string,
  writes: readonly Write[],
  none = "NXDOMAIN",
): Promise<void> {
  const { records } = world.model;
  records.set(name, valuesAfter(world, name, records.get(name) ?? [none], writes));
  await expectWritten(world, name, writes, [...records.get(name)!]);
}

const isFollower = ({ kind }: Server): boolean => kind === "relay" || kind === "follower";

/** What is acknowledged must be served at once by these: all that could be reached. */
export function serversBoundBy(world: World, writes: readonly Write[]): Server[] {
  const done = writes.filter(({ result }) => result === "done");
  if (done.length === 0) return [];
  const writers = done.flatMap(({ server, isSigned }) =>
    isSigned && isFollower(server) ? [] : server,
  );
  const follower = writers.find(isFollower);
  if (follower)
    throw new Broken("D2", "a follower refuses unsigned changes", `${follower.name} took one`);
  // On a busy machine a slow server counts as not reached, and its followers are not known.
  const isAwaited = (one: Server) =>
    writes.every(({ absent }) => {
      if (absent === undefined) return slowdown() === 1;
      return isFollower(one) ? absent.length === 0 : !absent.includes(one.name);
    });
  return [...new Set([...writers, ...reachable(world).filter(isAwaited)])];
}

export async function expectWritten(
  world: World,
  name: string,
  writes: readonly Write[],
  texts: readonly string[],
): Promise<void> {
  const objection = await forAll(serversBoundBy(world, writes), async (one) => {
    const { life } = one;
    const served = await askText(one.host.v4, name);
    // A trouble may have replaced the process meanwhile.
    const isRight = served === "TIMEOUT" || texts.includes(served) || one.life !== life;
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
  return running(world).filter((one) => (isFollower(one) ? !hasTroubled : !isTroubled(one)));
}
