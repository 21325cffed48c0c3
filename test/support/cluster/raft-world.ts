// SPDX-License-Identifier: Apache-2.0
/**
 * A whole cluster in one thread, with a clock, a network and disks of chance: equal seeds, equal runs.
 *
 * Messages are lost, doubled, late and out of order; networks are cut, also in one direction; servers
 * crash and lose what was not on disk, or all of their disk; one is removed from the cluster, and comes
 * back. Meanwhile clients write and read.
 *
 * What is checked at each step:
 *   - one leader in each term;
 *   - all servers apply the same entry at each index, and so none that was acknowledged is lost;
 *   - a read sees every write that was acknowledged before it began.
 * In the end all is well again: then every server must have everything, and take another write.
 */
import assert from "node:assert/strict";
import { snapshotAt } from "../../../src/state/raft/log.ts";
import type * as members from "../../../src/state/raft/members.ts";
import type * as raft from "../../../src/state/raft/raft.ts";
import type { Raft } from "../../../src/state/raft/state.ts";
import type {
  Entry,
  HardState,
  Message,
  Ready,
  SnapshotMeta,
} from "../../../src/state/raft/types.ts";
import { createPrng, nextRandom } from "../prng.ts";

/** The core, or a wrong variant of it. */
export type RaftCore = typeof raft & typeof members;

export interface WorldOptions {
  readonly core: RaftCore;
  readonly seed: number;
  readonly servers: number;
  /** How long faults happen; milliseconds of the simulated clock. */
  readonly stormMs: number;
}

/** The state that entries make: a hash of all data so far. */
interface Saved extends SnapshotMeta {
  readonly hash: number;
}

interface Disk {
  hardState: HardState;
  entries: Entry[];
  saved: Saved;
}

interface Write {
  readonly ready: Ready | null;
  readonly saved: Saved | null;
}

interface Server {
  readonly name: string;
  id: string;
  raft: Raft | null;
  disk: Disk;
  /** On their way to disk, in order. */
  writes: Write[];
  /** A snapshot that arrived, for the Ready that takes it. */
  received: Saved | null;
  hash: number;
  /** Of what was started before it is known no more. */
  life: number;
  wakeAt: number;
}

const TIMING = { electionMs: 100, spreadMs: 100, heartbeatMs: 30, snapshotMs: 200 };
const EMPTY: Saved = { index: 0, term: 0, members: { voters: [], learners: [] }, hash: 0 };
/** Entries after which the state is saved and the log cut. */
const SAVE_AFTER = 40;
/** Time without faults at the end. */
const CALM_MS = 8000;

export interface Outcome {
  readonly terms: number;
  readonly acknowledged: number;
  readonly reads: number;
  readonly replaced: number;
}

/** Runs one cluster through its storm; throws where it breaks a promise. */
export function runWorld(options: WorldOptions): Outcome {
  const world = createWorld(options);
  const { servers, at } = world;
  world.found();
  at(0, () => world.clients());
  at(300, () => world.faults());
  world.run(options.stormMs);
  world.heal();
  world.run(options.stormMs + CALM_MS - 1000);
  const last = world.lastAcknowledged();
  world.run(options.stormMs + CALM_MS);
  for (const { name, raft: node } of servers) {
    assert.ok(node !== null && node.applied >= last, `${name} lacks what was acknowledged`);
  }
  assert.ok(world.hasWrittenSince(options.stormMs + CALM_MS / 2), "no write succeeds any more");
  return world.outcome();
}

/** Builds a seeded simulation of a Raft cluster with an unreliable network and unreliable disks. */
function createWorld({ core, seed, servers: count, stormMs }: WorldOptions) {
  const prng = createPrng(seed);
  const random = (): number => nextRandom(prng) / 2 ** 32;
  const chance = (part: number): boolean => random() < part;
  const pick = <T>(list: readonly T[]): T => list[Math.floor(random() * list.length)]!;
  const queue = createQueue();
  let now = 0;
  const at = (delay: number, act: () => void): void => queue.add(now + delay, act);
  const names = Array.from({ length: count }, (_, i) => `ns${i + 1}`);
  const servers = names.map(
    (name): Server => ({
      ...{ name, id: `${name}/1`, raft: null, writes: [], received: null },
      ...{ disk: emptyDisk(), hash: 0, life: 0, wakeAt: 0 },
    }),
  );
  /** `from>to` of directions that are cut. */
  const cuts = new Set<string>();
  /** The server that is to take part no more. */
  let gone: readonly string[] = [];
  let lossy = true;
  const leaders = new Map<number, string>();
  const chosen = new Map<number, string>();
  const hashes = new Map<number, number>();
  const waiting = new Map<string, Entry>();
  const asked = new Map<number, number>();
  let acknowledged = 0;
  let acknowledgedAt = 0;
  const counts = { acknowledged: 0, reads: 0, replaced: 0 };
  let nextValue = 1;

  const deliver = (message: Message, saved: Saved | null): void => {
    const to = servers.find(({ id }) => id === message.to);
    const from = servers.find(({ id }) => id === message.from);
    if (to === undefined || from === undefined || cuts.has(`${from.name}>${to.name}`)) return;
    if (to.raft === null) return;
    if (saved !== null) to.received = saved;
    core.step(to.raft, message, now);
    drain(to);
  };

  const send = (from: Server, message: Message): void => {
    // A snapshot brings the state that it stands for.
    const saved = message.kind === "snapshot" ? from.disk.saved : null;
    if (saved !== null && message.kind === "snapshot") {
      assert.equal(saved.index, message.snapshot.index, "a snapshot that is not saved");
    }
    if (message.to === from.id) {
      deliver(message, null);
      return;
    }
    for (let copies = lossy && chance(0.03) ? 2 : 1; copies > 0; copies -= 1) {
      if (lossy && chance(0.04)) continue;
      const late = lossy && chance(0.05) ? random() * 150 : 0;
      at(0.5 + random() * 4 + late, () => deliver(message, saved));
    }
  };

  /** Does what the core asks for. */
  const drain = (server: Server): void => {
    const node = server.raft!;
    for (let ready = core.takeReady(node); ready !== null; ready = core.takeReady(node)) {
      for (const message of ready.messages) send(server, message);
      let saved: Saved | null = null;
      if (ready.restored !== null) {
        saved = server.received!;
        assert.equal(saved.index, ready.restored.index);
        server.hash = saved.hash;
      }
      write(server, { ready, saved });
      for (const entry of ready.committed) apply(server, entry);
      for (const { context, index } of ready.reads) finishRead(context, index);
    }
    if (node.role === "leader") {
      const known = leaders.get(node.term) ?? node.id;
      assert.equal(known, node.id, `two leaders in term ${node.term}`);
      leaders.set(node.term, node.id);
    }
    const wake = core.wakeAt(node);
    if (wake >= server.wakeAt && server.wakeAt > now) return;
    server.wakeAt = wake;
    const { life } = server;
    at(wake - now, () => {
      if (server.life !== life || server.wakeAt > now) return;
      server.wakeAt = now;
      core.tick(node, now);
      drain(server);
    });
  };

  const write = (server: Server, job: Write): void => {
    server.writes.push(job);
    if (server.writes.length === 1) beginWrite(server);
  };
  const beginWrite = (server: Server): void => {
    const { life } = server;
    at(0.3 + random() * 3 + (lossy && chance(0.02) ? 200 : 0), () => {
      if (server.life !== life) return;
      const job = server.writes.shift()!;
      keep(server.disk, job);
      if (server.writes.length > 0) beginWrite(server);
      const node = server.raft!;
      if (job.ready === null) core.compact(node, job.saved!.index);
      else {
        core.persisted(node, job.ready.written, now);
        for (const message of job.ready.afterWrite) send(server, message);
      }
      if (server.life === life) drain(server);
    });
  };

  const apply = (server: Server, entry: Entry): void => {
    const { index, term } = entry;
    const value = entry.kind === "data" ? new DataView(entry.data.buffer).getUint32(0) : 0;
    const text = `${term} ${entry.kind} ${value}`;
    assert.equal(chosen.get(index) ?? text, text, `${server.name} applies another entry ${index}`);
    chosen.set(index, text);
    server.hash = (Math.imul(server.hash, 31) + value) | 0;
    assert.equal(hashes.get(index) ?? server.hash, server.hash, `another state at ${index}`);
    hashes.set(index, server.hash);
    const mine = waiting.get(`${server.id} ${index}`);
    if (mine?.term === term) {
      acknowledged = Math.max(acknowledged, index);
      acknowledgedAt = now;
      counts.acknowledged += 1;
    }
    const { log } = server.raft!;
    const isSaving = server.writes.some(({ ready }) => ready === null);
    if (index - log.snapshot.index < SAVE_AFTER || isSaving) return;
    write(server, { ready: null, saved: { ...snapshotAt(log, index), hash: server.hash } });
  };

  const finishRead = (context: number, index: number | null): void => {
    if (index === null) return;
    assert.ok(index >= asked.get(context)!, "a read misses a write that was acknowledged");
    counts.reads += 1;
  };

  const crash = (server: Server): void => {
    // Of what was on its way, the first part may be there.
    const { writes } = server;
    const whole = Math.floor(random() * (writes.length + 1));
    for (const job of writes.slice(0, whole)) keep(server.disk, job);
    const torn = writes[whole]?.ready;
    if (torn) {
      const entries = torn.entries.slice(0, Math.floor(random() * (torn.entries.length + 1)));
      const rest = { ...torn, entries, hardState: chance(0.5) ? torn.hardState : null };
      if (torn.restored === null) keep(server.disk, { ready: rest, saved: null });
    }
    stop(server);
  };
  const stop = (server: Server): void => {
    server.raft = null;
    server.life += 1;
    server.writes = [];
    server.received = null;
    server.wakeAt = 0;
  };
  const start = (server: Server): void => {
    const { hardState, entries, saved } = server.disk;
    const { hash, ...snapshot } = saved;
    const rest = entries.filter(({ index }) => index > saved.index);
    server.hash = hash;
    const kept = { hardState, snapshot, entries: rest };
    server.raft = core.createRaft({ id: server.id, timing: TIMING, random, ...kept, now });
    for (const { raft } of servers) if (raft) core.forgetProgress(raft, (id) => id === server.id);
    drain(server);
  };

  /** Some of the others see the end of its connections, whether it has died or not. */
  const miss = (lost: Server): void => {
    for (const other of servers) {
      if (other.raft?.leader !== lost.id || chance(0.5)) continue;
      core.forgetLeader(other.raft, now);
      drain(other);
    }
  };

  const leader = (): Server | undefined =>
    servers
      .filter(({ raft: node }) => node?.role === "leader")
      .sort((a, b) => b.raft!.term - a.raft!.term)[0];

  /** All that were to take part do so, and the others can do without one of them. */
  const isWhole = (): boolean => {
    const node = leader()?.raft;
    const members = node?.log.changes.at(-1) ?? node?.log.snapshot;
    const ids = servers.map(({ id }) => id).sort();
    const hasAll = members?.members.voters.join() === ids.join();
    return hasAll && members!.index <= node!.commit && gone.length === 0;
  };
  /** A server loses its disk. */
  const replace = (): void => {
    if (!isWhole()) return;
    const server = pick(servers);
    stop(server);
    counts.replaced += 1;
    server.id = `${server.name}/${counts.replaced + 1}`;
    server.disk = emptyDisk();
    at(random() * 500, () => {
      if (server.raft === null) start(server);
    });
  };

  const world = {
    servers,
    at,
    /** One of them begins; the others have nothing. */
    found(): void {
      for (const server of servers) start(server);
      const ids = servers.map(({ id }) => id);
      core.found(servers[0]!.raft!, ids, now);
      drain(servers[0]!);
    },
    /** Writes, reads, and has members changed, wherever somebody believes to lead. */
    clients(): void {
      for (const server of servers) {
        const node = server.raft;
        if (node?.role !== "leader") continue;
        if (chance(0.5)) {
          const data = new Uint8Array(4);
          new DataView(data.buffer).setUint32(0, nextValue);
          nextValue += 1;
          const entry = core.propose(node, data, now);
          if (entry !== null) waiting.set(`${server.id} ${entry.index}`, entry);
        } else {
          const context = asked.size;
          asked.set(context, acknowledged);
          core.readIndex(node, context, now);
        }
        if (chance(0.02)) core.transfer(node, pick(servers).id, now);
        const present = servers.filter((one) => one.raft !== null).map(({ id }) => id);
        const next = core.nextMembers(node, present, now, gone);
        if (next !== null) core.proposeMembers(node, next, now);
        drain(server);
      }
      at(random() * 20, () => world.clients());
    },
    faults(): void {
      if (now >= stormMs) return;
      const server = pick(servers);
      const kind = random();
      if (kind < 0.35) {
        if (server.raft !== null) crash(server);
        miss(server);
        at(random() * (chance(0.5) ? 20 : 800), () => {
          if (server.raft === null) start(server);
        });
      } else if (kind < 0.4) {
        const running = servers.filter(({ raft: node }) => node !== null);
        for (const one of running) crash(one);
        for (const one of running) {
          at(random() * 100, () => {
            if (one.raft === null) start(one);
          });
        }
      } else if (kind < 0.7) {
        for (const other of servers) {
          if (other === server) continue;
          if (chance(0.8)) cuts.add(`${server.name}>${other.name}`);
          if (chance(0.8)) cuts.add(`${other.name}>${server.name}`);
        }
        miss(server);
      } else if (kind < 0.9) cuts.clear();
      else if (kind < 0.95) gone = isWhole() ? [server.name] : [];
      else replace();
      at(random() * 400, () => world.faults());
    },
    heal(): void {
      lossy = false;
      cuts.clear();
      gone = [];
      for (const server of servers) if (server.raft === null) start(server);
    },
    run(until: number): void {
      for (let next = queue.take(until); next !== null; next = queue.take(until)) {
        now = next.time;
        next.act();
      }
      now = until;
    },
    lastAcknowledged: () => acknowledged,
    hasWrittenSince: (time: number) => acknowledgedAt >= time,
    outcome: (): Outcome => ({ ...counts, terms: leaders.size }),
  };
  return world;
}

function emptyDisk(): Disk {
  return { hardState: { term: 0, vote: "" }, entries: [], saved: EMPTY };
}

/** What a finished write leaves on disk. */
function keep(disk: Disk, { ready, saved }: Write): void {
  if (saved !== null) disk.saved = saved;
  if (ready === null) {
    disk.entries = disk.entries.filter(({ index }) => index > saved!.index);
    return;
  }
  if (ready.restored !== null) disk.entries = [];
  if (ready.hardState !== null) disk.hardState = ready.hardState;
  const first = ready.entries[0]?.index ?? Number.POSITIVE_INFINITY;
  disk.entries = [...disk.entries.filter(({ index }) => index < first), ...ready.entries];
}

interface Event {
  readonly time: number;
  readonly order: number;
  readonly act: () => void;
}

/** Events by time, and in the order in which they were added. */
function createQueue() {
  const heap: Event[] = [];
  let order = 0;
  const isBefore = (a: Event, b: Event): boolean =>
    a.time < b.time || (a.time === b.time && a.order < b.order);
  const sink = (event: Event): void => {
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child += 1;
      if (child >= heap.length || isBefore(event, heap[child]!)) break;
      heap[at] = heap[child]!;
      at = child;
    }
    heap[at] = event;
  };
  return {
    add(time: number, act: () => void): void {
      const event = { time, order, act };
      order += 1;
      let at = heap.length;
      while (at > 0) {
        const parent = (at - 1) >> 1;
        if (isBefore(heap[parent]!, event)) break;
        heap[at] = heap[parent]!;
        at = parent;
      }
      heap[at] = event;
    },
    /** The next one, unless it comes after `until`. */
    take(until: number): Event | null {
      const first = heap[0];
      if (first === undefined || first.time > until) return null;
      const last = heap.pop()!;
      if (heap.length > 0) sink(last);
      return first;
    },
  };
}
