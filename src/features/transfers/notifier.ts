// SPDX-License-Identifier: Apache-2.0
/**
 * Sends NOTIFY to other servers (RFC 1996): src/serving/transfer/notify.ts with sockets and a clock.
 *
 * Each address has a socket of its own while anything is under way: datagrams for a dead neighbour
 * stay in the socket's buffer, and would block those for others. An answer is valid if its sender,
 * id and question match, and its signature if the server has a key. The first attempt goes to the
 * address of the server that answered last, and each further one to the next. A remote with `tls` is
 * reached through notify-tls.ts.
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
import { createNameServers, isNameServer } from "../../runtime/threads/transfer/name-servers.ts";
import { createNotifyPlan, type NotifyTask } from "../../serving/transfer/notify.ts";
import type { Remote, ZoneTransfer } from "../../steering/resource/types.ts";
import { createTlsSender, isNotifiedOverTls } from "./notify-tls.ts";

/** For each server. */
const IN_FLIGHT_MAX = 64;

export interface Notifier {
  /** A zone has a new serial, or is to be announced again. */
  announce(apex: string, serial: number): void;
  /** What is wanted has changed. */
  wanted(changes: WantedChanges): void;
  resultsOf(apex: string): ZoneExchange["notified"];
  close(): void;
}

/** A question that waits for its answer. */
interface Question {
  readonly task: NotifyTask;
  /** Number of the server's address that it went to. */
  readonly address: number;
  readonly apex: Uint8Array;
  readonly verifier: StreamVerifier | null;
}

export function createNotifier(context: TransferContext): Notifier {
  const { count, log } = context;
  const plan = createNotifyPlan(IN_FLIGHT_MAX);
  /** By address, port and id. */
  const questions = new Map<string, Question>();
  /** The key of the last question of each task. */
  const lastKeys = new WeakMap<NotifyTask, string>();
  /** By server: the number of the address that answered last. */
  const answering = new Map<string, number>();
  const nameServers = createNameServers(context, (apex, serial, id) => {
    plan.announce(apex, serial, [id], performance.now());
    runSoon();
  });
  const remoteOf = (id: string) => nameServers.remoteOf(id) ?? context.remoteOf(id);
  let timer: NodeJS.Timeout | undefined;
  let queued = false;
  let closed = false;

  const onAnswer = (octets: Uint8Array, host: string, port: number): void => {
    const message = readMessage(octets);
    if (!isMessage(message) || !message.qr || message.opcode !== Opcode.NOTIFY) return;
    const key = keyOf(host, port, message.id);
    const asked = questions.get(key);
    // The answer for an older serial says nothing of the newer one.
    if (asked === undefined || !plan.isCurrent(asked.task)) return;
    const [question] = message.questions;
    if (question !== undefined && !equalName(question.name, asked.apex)) return;
    const now = Math.floor(Date.now() / 1000);
    if (asked.verifier !== null && !asked.verifier.check(octets, now).good) return;
    questions.delete(key);
    const { apex, remote } = asked.task;
    answering.set(remote, asked.address);
    count(message.rcode === 0 ? COUNTER_NOTIFY_ACKNOWLEDGED : COUNTER_NOTIFY_REFUSED);
    plan.answered(apex, remote, message.rcode);
    runSoon();
  };

  const { socketFor, closeSockets } = createSockets(log, onAnswer);
  const sendOverTls = createTlsSender(log, onAnswer);

  const ask = (task: NotifyTask): void => {
    const remote = remoteOf(task.remote);
    if (remote === undefined) return;
    const before = lastKeys.get(task) ?? "";
    const failed = questions.get(before)?.address;
    questions.delete(before);
    const next = failed === undefined ? (answering.get(task.remote) ?? 0) : failed + 1;
    const address = next % remote.addresses.length;
    const target = remote.addresses[address]!;
    const { host, port } = target;
    const apex = nameFromText(task.apex)!;
    const id = freeId(questions, host, port);
    const { octets, verifier } = compose(context, remote, apex, id);
    const key = keyOf(host, port, id);
    questions.set(key, { task, address, apex, verifier });
    lastKeys.set(task, key);
    count(COUNTER_NOTIFY_SENT);

    const isWanted = () => !closed && questions.get(key)?.task === task;
    if (isNotifiedOverTls(remote, target))
      sendOverTls({ remote, address: target, octets, isWanted });
    else socketFor(host, remote.source).send(octets, port, host, () => {});
  };

  const run = (): void => {
    clearTimeout(timer);
    for (const task of plan.take(performance.now())) ask(task);
    for (const [key, { task }] of questions) {
      if (task.state === "failed" || !plan.isCurrent(task)) questions.delete(key);
      if (task.state !== "failed") continue;
      count(COUNTER_NOTIFY_FAILED);
      log.warn({ zone: task.apex, remote: task.remote }, "the secondary did not answer NOTIFY");
    }
    const next = plan.nextAt();
    if (next !== null) timer = setTimeout(run, Math.max(1, next - performance.now()));
    else closeSockets();
  };

  /** Once for all that a turn brings: thousands of zones are announced in one at the start. */
  const runSoon = (): void => {
    if (queued) return;
    queued = true;
    setImmediate(() => {
      queued = false;
      if (!closed) run();
    });
  };

  return {
    announce(apex, serial) {
      const zone = context.zoneOf(apex);
      if (zone?.transfer.notifyNs !== undefined) nameServers.find(apex, serial);
      if (zone === undefined || zone.transfer.notify.length === 0) return;
      plan.announce(apex, serial, zone.transfer.notify, performance.now());
      runSoon();
    },
    wanted({ removed, put }) {
      for (const apex of removed) plan.retain(apex, []);
      for (const { apex, transfer } of put) plan.retain(apex, transfer.notify, keptBy(transfer));
      run();
    },
    resultsOf: (apex) => plan.tasksOf(apex).flatMap((one) => resultOf(one, remoteOf(one.remote))),
    close() {
      closed = true;
      nameServers.close();
      clearTimeout(timer);
      closeSockets();
    },
  };
}

function resultOf(task: NotifyTask, remote: Remote | undefined): ZoneExchange["notified"] {
  const { state, serial, tries, rcode, sentAt } = task;
  const sentAtMs = tries === 0 ? null : Date.now() - (performance.now() - sentAt);
  return remote === undefined ? [] : [{ remote, state, serial, tries, rcode, sentAtMs }];
}

/** One socket for each address of a server and own address, opened when it is first needed. */
function createSockets(
  log: TransferContext["log"],
  onAnswer: (octets: Uint8Array, host: string, port: number) => void,
) {
  const sockets = new Map<string, Socket>();
  const socketFor = (host: string, source: string | null): Socket => {
    const type = host.includes(":") ? "udp6" : "udp4";
    const key = `${host} ${source ?? ""}`;
    const known = sockets.get(key);
    if (known !== undefined) return known;
    const socket = createSocket(type);
    socket.on("message", (octets, from) => onAnswer(octets, from.address, from.port));
    socket.on("error", (error) => {
      log.warn({ err: error }, "the socket for NOTIFY failed");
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

/** The tasks of a zone that stay beside those of its `notify`. */
const keptBy = ({ notifyNs }: ZoneTransfer) => notifyNs && isNameServer;

function freeId(questions: ReadonlyMap<string, Question>, host: string, port: number): number {
  let id = randomInt(65_536);
  while (questions.has(keyOf(host, port, id))) id = randomInt(65_536);
  return id;
}

function keyOf(host: string, port: number, id: number): string {
  return `${host} ${port} ${id}`;
}

/** A NOTIFY for a zone, signed if the server has a key (RFC 1996 §3.7, without the optional SOA). */
function compose(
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
  const row = context.wanted().keys.find((one) => one.id === remote.key);
  if (row === undefined) return { octets, verifier: null };
  const key = context.keyOf(nameFromText(row.name)!)!;
  const signed = signRequest(octets, key, Math.floor(Date.now() / 1000), tsigCrypto);
  return { octets: signed.octets, verifier: createVerifier(key, signed.mac, tsigCrypto) };
}
