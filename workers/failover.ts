// SPDX-License-Identifier: Apache-2.0
/**
 * The failover thread: health, drains, load and plans (src/failover). It runs at the priority of the
 * threads that answer, and reads no file.
 */
import { parentPort } from "node:worker_threads";
import { openSession, type Session } from "../src/failover/thread.ts";
import { collectAfterStartIfIdle } from "../src/system/garbage.ts";
import { guardThread } from "../src/telemetry/guard.ts";
import type { FailoverCommand, FailoverReport } from "../src/threads/messages.ts";

guardThread("failover");
const port = parentPort!;
const post = (report: FailoverReport): void => port.postMessage(report);
let session: Session | null = null;

port.on("message", (command: FailoverCommand) => {
  if (command.kind === "vantages" || command.kind === "followed") return session?.take(command);
  if (command.kind === "prober") return session?.setProber(command.port);
  const known = session?.end() ?? null;
  session = command.kind === "failover" ? openSession(command, post) : null;
  if (command.kind === "stop") process.exit();
  if (command.kind !== "hand-back") return;
  command.port.postMessage(known);
  post({ kind: "ready" });
});
post({ kind: "ready" });
collectAfterStartIfIdle();
