// SPDX-License-Identifier: Apache-2.0
/**
 * Sends NOTIFY to other servers (RFC 1996). src/serving/transfer/notify.ts plans the messages and
 * their retries, as one task for each zone and server. This file adds the sockets and the clock.
 *
 * Each address has a socket of its own while any NOTIFY is pending: datagrams for an unreachable
 * host on the local network stay in the socket's buffer, and would block those for other hosts. An
 * answer is valid if its sender, id and question match, and its signature too if the server has a
 * key. The first attempt goes to the server's address that answered last, and each further one to
 * the next address. A remote with `tls` is reached through notify-tls.ts.
 */

import { randomInt } from "node:crypto";
import { createSocket, type Socket } from "node:dgram";
import {
  COUNTER_NOTIFY_ACKNOWLEDGED,
  COUNTER_NOTIFY_FAILED,
  COUNTER_NOTIFY_REFUSED,
  COUNTER_NOTIFY_SENT,
} from "../../base/layout/gen/counters.ts";
import { composeMessage } from "../../dns/protocol/compose.ts";
import { Class, Opcode, Type } from "../../dns/protocol/iana.ts";
import { isMessage, readMessage } from "../../dns/protocol/message.ts";
import { equalName, nameFromText } from "../../dns/protocol/names.ts";
import { createVerifier, type StreamVerifier, signRequest } from "../../dns/protocol/tsig.ts";
import type { ZoneExchange } from "../../runtime/dataplane/transfer-link.ts";
import { tsigCrypto } from "../../runtime/net/tsig.ts";
import type { TransferContext, WantedChanges } from "../../runtime/threads/transfer/context.ts";
import {
  createNameServers,
  isNameServer,
  type NameServers,
} from "../../runtime/threads/transfer/name-servers.ts";
import { createNotifyPlan, type NotifyTask } from "../../serving/transfer/notify.ts";
import type { NotifyOutcome } from "../../serving/transfer/serial-checks.ts";
import { remoteFromAddressId } from "../../steering/resource/address-remote.ts";
import { printServer } from "../../steering/resource/server-address.ts";
import type { Remote, ZoneTransfer } from "../../steering/resource/types.ts";
import { createTlsSender, isNotifiedOverTls } from "./notify-tls.ts";

/** The most unanswered messages to one server. */
const IN_FLIGHT_MAX = 64;

export interface Notifier {
  /** Notifies the secondaries of a zone, for a new serial or once more for the current one. */
  announce(apex: string, serial: number): void;
  /**
   * Applies a change of the configuration: drops the tasks for zones and servers that were removed.
   */
  wanted(changes: WantedChanges): void;
  /** Returns the state of the last NOTIFY to each server of a zone. */
  resultsOf(apex: string): ZoneExchange["notified"];
  /** Sums up the last NOTIFY for a zone to the remotes of one secondary. */
  outcomeOf(apex: string, remotes: readonly string[]): NotifyOutcome;
  /** Notifies only these remotes. */
  notify(apex: string, serial: number, remotes: readonly string[]): void;
  /** Resolves to the secondaries that a zone notifies: the ids of their remotes, by name. */
  listSecondaries(apex: string): Promise<ReadonlyMap<string, readonly string[]>>;
  /** Finds a configured remote, or one that stands for an address of a name server. */
  findRemote(id: string): Remote | undefined;
  close(): void;
}

/** A NOTIFY that was sent, and waits for its answer. */
interface SentNotify {
  readonly task: NotifyTask;
  /** The index of the server's address to which it was sent. */
  readonly address: number;
  readonly apex: Uint8Array;
  readonly verifier: StreamVerifier | null;
}

export function createNotifier(context: TransferContext): Notifier {
  const { count, log } = context;
  const plan = createNotifyPlan(IN_FLIGHT_MAX);
  /** The unanswered messages, by address, port and message id. */
  const pending = new Map<string, SentNotify>();
  /** For each task, the key in `pending` of its last message. */
  const lastKeys = new WeakMap<NotifyTask, string>();
  /** By the id of a remote: the index of its address that answered last. */
  const lastAnswering = new Map<string, number>();
  // With `notifyNs`, it looks up the servers of a zone's NS records, and calls back with the id of
  // each.
  const nameServers = createNameServers(context, (apex, serial, id) => notify(apex, serial, [id]));
  const findRemote = (id: string) => nameServers.remoteOf(id) ?? context.remoteOf(id);
  let timer: NodeJS.Timeout | undefined;
  let isRunQueued = false;
  let isClosed = false;

  const onAnswer = (octets: Uint8Array, host: string, port: number): void => {
    const message = readMessage(octets);
    if (!isMessage(message) || !message.qr || message.opcode !== Opcode.NOTIFY) return;

    const key = makeMessageKey(host, port, message.id);
    const sent = pending.get(key);
    // An answer for an older serial does not acknowledge the newer one.
    if (sent === undefined || !plan.isCurrent(sent.task)) return;

    const [question] = message.questions;
    if (question !== undefined && !equalName(question.name, sent.apex)) return;
    const now = Math.floor(Date.now() / 1000);
    if (sent.verifier !== null && !sent.verifier.check(octets, now).good) return;

    pending.delete(key);
    const { apex, remote } = sent.task;
    lastAnswering.set(remote, sent.address);
    count(message.rcode === 0 ? COUNTER_NOTIFY_ACKNOWLEDGED : COUNTER_NOTIFY_REFUSED);
    plan.answered(apex, remote, message.rcode);
    runSoon();
  };

  const { socketFor, closeSockets } = createSockets(log, onAnswer);
  const sendOverTls = createTlsSender(log, onAnswer);

  const sendNotify = (task: NotifyTask): void => {
    const remote = findRemote(task.remote);
    if (remote === undefined) return;

    // A retry finds its previous message still pending, and goes to the next address. A first
    // attempt goes to the address that answered last.
    const previousKey = lastKeys.get(task) ?? "";
    const failedAddress = pending.get(previousKey)?.address;
    pending.delete(previousKey);
    const nextAddress =
      failedAddress === undefined ? (lastAnswering.get(task.remote) ?? 0) : failedAddress + 1;
    const address = nextAddress % remote.addresses.length;
    const target = remote.addresses[address]!;
    const { host, port } = target;

    const apex = nameFromText(task.apex)!;
    const id = pickUnusedId(pending, host, port);
    const { octets, verifier } = composeNotify(context, remote, apex, id);
    const key = makeMessageKey(host, port, id);
    pending.set(key, { task, address, apex, verifier });
    lastKeys.set(task, key);
    count(COUNTER_NOTIFY_SENT);

    // A TLS connection takes time, and the message may be obsolete by then.
    const isWanted = () => !isClosed && pending.get(key)?.task === task;
    if (isNotifiedOverTls(remote, target))
      sendOverTls({ remote, address: target, octets, isWanted });
    else socketFor(host, remote.source).send(octets, port, host, () => {});
  };

  // Sends the messages that are due, drops those that have failed or are outdated, and sets the
  // timer.
  const runPlan = (): void => {
    clearTimeout(timer);
    for (const task of plan.take(performance.now())) sendNotify(task);

    for (const [key, { task }] of pending) {
      if (task.state === "failed" || !plan.isCurrent(task)) pending.delete(key);
      if (task.state !== "failed") continue;
      count(COUNTER_NOTIFY_FAILED);
      log.warn({ zone: task.apex, remote: task.remote }, "the secondary did not answer NOTIFY");
    }

    const nextAt = plan.nextAt();
    if (nextAt !== null) timer = setTimeout(runPlan, Math.max(1, nextAt - performance.now()));
    else closeSockets();
  };

  /**
   * Runs the plan once for all events of this turn of the event loop. At the start, thousands of
   * zones are announced in one turn.
   */
  const runSoon = (): void => {
    if (isRunQueued) return;
    isRunQueued = true;
    setImmediate(() => {
      isRunQueued = false;
      if (!isClosed) runPlan();
    });
  };

  const notify: Notifier["notify"] = (apex, serial, remotes) => {
    plan.announce(apex, serial, remotes, performance.now());
    runSoon();
  };

  return {
    announce(apex, serial) {
      const zone = context.zoneOf(apex);
      if (zone?.transfer.notifyNs !== undefined) nameServers.find(apex, serial);
      if (zone === undefined || zone.transfer.notify.length === 0) return;
      notify(apex, serial, zone.transfer.notify);
    },
    wanted({ removed, put }) {
      for (const apex of removed) plan.retain(apex, []);
      for (const { apex, transfer } of put)
        plan.retain(apex, transfer.notify, chooseRetainTest(transfer));
      runPlan();
    },
    resultsOf: (apex) =>
      plan.tasksOf(apex).flatMap((task) => describeTask(task, findRemote(task.remote))),
    outcomeOf: (apex, remotes) => sumUpTasks(remotes.map((id) => plan.findTask(apex, id))),
    notify,
    listSecondaries: (apex) => listSecondaries(context, nameServers, apex),
    findRemote,
    close() {
      isClosed = true;
      nameServers.close();
      clearTimeout(timer);
      closeSockets();
    },
  };
}

/**
 * A server of the NS records is named by its addresses, since each zone may have another name for it.
 * So is a remote that is given by address, since each zone may have another key for it.
 */
async function listSecondaries(
  context: TransferContext,
  nameServers: NameServers,
  apex: string,
): Promise<Map<string, readonly string[]>> {
  const printAddresses = (remotes: readonly Remote[]): string =>
    remotes
      .flatMap(({ addresses }) => addresses.map(printServer))
      .sort()
      .join(", ");

  const secondaries = new Map<string, readonly string[]>();
  for (const remotes of await nameServers.listFurther(apex))
    secondaries.set(
      printAddresses(remotes),
      remotes.map(({ id }) => id),
    );
  for (const id of context.zoneOf(apex)?.transfer.notify ?? []) {
    const byAddress = remoteFromAddressId(id);
    secondaries.set(byAddress === undefined ? id : printAddresses([byAddress]), [id]);
  }
  return secondaries;
}

function sumUpTasks(tasks: readonly (NotifyTask | undefined)[]): NotifyOutcome {
  const states = tasks.map((task) => task?.state);
  if (states.includes("acknowledged")) return "acknowledged";
  if (states.includes("waiting") || states.includes("asked")) return "open";
  return states.every((state) => state === "failed") ? "failed" : "none";
}

function describeTask(task: NotifyTask, remote: Remote | undefined): ZoneExchange["notified"] {
  const { state, serial, tries, rcode, sentAt } = task;
  // `sentAt` is on the monotonic clock, and is converted to UNIX time.
  const sentAtMs = tries === 0 ? null : Date.now() - (performance.now() - sentAt);
  return remote === undefined ? [] : [{ remote, state, serial, tries, rcode, sentAtMs }];
}

/**
 * Keeps one UDP socket for each pair of destination and source address, and opens it on first use.
 */
function createSockets(
  log: TransferContext["log"],
  onAnswer: (octets: Uint8Array, host: string, port: number) => void,
) {
  const sockets = new Map<string, Socket>();
  const socketFor = (host: string, source: string | null): Socket => {
    const type = host.includes(":") ? "udp6" : "udp4";
    const key = `${host} ${source ?? ""}`;
    const existing = sockets.get(key);
    if (existing !== undefined) return existing;

    const socket = createSocket(type);
    socket.on("message", (octets, from) => onAnswer(octets, from.address, from.port));
    socket.on("error", (error) => {
      log.warn({ err: error }, "the socket for NOTIFY failed");
      // The socket may already have been closed or replaced.
      if (sockets.get(key) !== socket) return;
      sockets.delete(key);
      socket.close();
    });
    socket.bind(0, source ?? undefined);
    sockets.set(key, socket);
    return socket;
  };

  const closeSockets = (): void => {
    for (const socket of sockets.values()) socket.close();
    sockets.clear();
  };

  return { socketFor, closeSockets };
}

/**
 * With `notifyNs`, returns the test for the tasks to keep in addition to those of `notify`: the
 * ones for the servers of the NS records.
 */
const chooseRetainTest = ({ notifyNs }: ZoneTransfer) => notifyNs && isNameServer;

function pickUnusedId(
  pending: ReadonlyMap<string, SentNotify>,
  host: string,
  port: number,
): number {
  let id = randomInt(65_536);
  while (pending.has(makeMessageKey(host, port, id))) id = randomInt(65_536);
  return id;
}

function makeMessageKey(host: string, port: number, id: number): string {
  return `${host} ${port} ${id}`;
}

/**
 * Builds a NOTIFY for a zone, without the optional SOA (RFC 1996 §3.7). It is signed if the server
 * has a key.
 */
function composeNotify(
  context: TransferContext,
  remote: Remote,
  apex: Uint8Array,
  id: number,
): { octets: Uint8Array; verifier: StreamVerifier | null } {
  const octets = composeMessage({
    id,
    qr: false,
    opcode: Opcode.NOTIFY,
    aa: true,
    tc: false,
    rd: false,
    ra: false,
    ad: false,
    cd: false,
    rcode: 0,
    answers: [],
    authorities: [],
    additionals: [],
    questions: [{ name: apex, type: Type.SOA, class: Class.IN }],
    edns: null,
  });

  const configuredKey = context.wanted().keys.find((candidate) => candidate.id === remote.key);
  if (configuredKey === undefined) return { octets, verifier: null };
  const key = context.keyOf(nameFromText(configuredKey.name)!)!;
  const signed = signRequest(octets, key, Math.floor(Date.now() / 1000), tsigCrypto);
  return { octets: signed.octets, verifier: createVerifier(key, signed.mac, tsigCrypto) };
}
