// SPDX-License-Identifier: Apache-2.0
/** Connects the native pump for TCP with the thread, and takes over the connections that it gives up. */
import { Socket } from "node:net";
import { loadNative } from "../../src/dataplane/native.ts";
import { hasRoomAsSecondary, type SecondaryLimit } from "../../src/dataplane/stream/admission.ts";
import { openStreamPump, type StreamPump } from "../../src/dataplane/stream/native-pump.ts";
import { countTurn, type Reader } from "../boot.ts";
import type { StreamAnswerer } from "./answer.ts";
import { type DnsContext, serveFrames } from "./dns.ts";

interface PumpParts {
  readonly answerer: StreamAnswerer;
  /** Renews the settings of the kernel. */
  readonly follow: () => void;
  readonly secondaries: SecondaryLimit;
  readonly context: () => DnsContext;
}

/** Null unless the server has the native kernel and the native pump. */
export function openPump(reader: Reader, parts: PumpParts): StreamPump | null {
  const { data, memory, answerer, kernel } = reader;
  const addon = data.dataPlane.pump === "native" ? loadNative().addon : null;
  if (addon === null || kernel === null) return null;
  const { slab } = parts.answerer;
  const answerSampled = (root: number): void => {
    answerer.root = root;
    answerer.answer(slab, 0);
  };
  const memories = { kernel, slab: slab.u8, control: memory.control };
  const settings = { ...data.tcp, reader: data.reader };
  const pump: StreamPump | null = openStreamPump(addon.StreamPump, memories, settings, {
    ready() {
      parts.follow();
      pump!.run(parts.context().connections.size);
      countTurn(reader);
    },
    ...(answerer.native === null && { answer: answerSampled }),
    isSecondary: (client, family, inUse) =>
      hasRoomAsSecondary(parts.secondaries, client, family, inUse),
    makeRoom: () => parts.context().connections.makeRoom(),
    handOver(fd, client, family, port, ageMs, unsent, unread, isSlow) {
      const context = parts.context();
      const socket = new Socket({ fd, allowHalfOpen: false, readable: true, writable: true });
      const connection = context.connections.adopt(socket, { client, family, port }, ageMs);
      serveFrames(context, connection, socket, { unsent, isSlow, unread });
    },
  });
  return pump;
}
