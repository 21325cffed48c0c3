// SPDX-License-Identifier: Apache-2.0
/**
 * The failover thread: health, drains, load and plans (src/runtime/failover). It runs at the priority of the
 * threads that answer, and reads no file.
 */
import { parentPort } from "node:worker_threads";
import { collectAfterStartIfIdle } from "../src/base/system/garbage.ts";
import { openSession, type Session } from "../src/runtime/failover/thread.ts";
import { guardThread } from "../src/runtime/telemetry/guard.ts";
import type { FailoverCommand, FailoverReport } from "../src/runtime/threads/messages.ts";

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
