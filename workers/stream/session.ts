// SPDX-License-Identifier: Apache-2.0
/**
 * Presents a TLS connection that has left the native pump (the addon's C++ loop) as a Duplex stream
 * of its plain text. Node.js cannot take over the keys of a session, so the addon goes on
 * encrypting, while JavaScript reads and writes the socket. The addon's `open` decrypts, and its
 * `seal` encrypts.
 *
 * Invariants
 *   E1  What the session gives is written to the socket at once, so records keep their order.
 *   E2  The session is released when the stream is destroyed, and is not used afterwards.
 */
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import type { TLSSocket } from "node:tls";
import {
  type Http2Request,
  PROTOCOLS,
  type Sessions,
} from "../../src/runtime/dataplane/stream/native-sessions.ts";

const NOTHING = new Uint8Array(0);

type Done = (error?: Error | null) => void;

export class SessionStream extends Duplex {
  /** The addon's TLS sessions. `#session` is the number of this one. */
  readonly #sessions: Sessions;
  readonly #session: number;
  readonly #socket: Socket;
  readonly #queuedOctetsMax: number;
  /** Octets being sent that no writer of this stream waits for, such as HTTP/2 frames. */
  #queued = 0;
  /** The reader of this stream has room for more plain text. */
  #wantsMore = true;
  /** The input has ended. */
  #hasEnded = false;

  /** `socket` allows half-open connections. Reading stops beyond `queuedOctetsMax`. */
  constructor(sessions: Sessions, session: number, socket: Socket, queuedOctetsMax: number) {
    // The stream is destroyed only with the socket, on which more may arrive after the end of
    // HTTP/2.
    super({ allowHalfOpen: true, autoDestroy: false });
    this.#sessions = sessions;
    this.#session = session;
    this.#socket = socket;
    this.#queuedOctetsMax = queuedOctetsMax;

    this.on("error", () => {});
    socket.on("end", () => this.#endInput());
    socket.on("close", () => this.destroy());

    // Limits and timeouts read `writableLength`, so it must include what the socket and the session
    // hold.
    const ownLength = (): number => Reflect.get(Duplex.prototype, "writableLength", this);
    Object.defineProperty(this, "writableLength", {
      get: () =>
        Math.max(ownLength(), socket.writableLength) +
        (this.destroyed ? 0 : sessions.held(session)),
    });
  }

  /** The protocol that the session speaks; "handshake" until that is done. */
  get protocol(): (typeof PROTOCOLS)[number] {
    return PROTOCOLS[this.#sessions.protocol(this.#session)]!;
  }

  /** Returns the TLS version, as a TLSSocket does. */
  getProtocol(): string | null {
    if (this.destroyed) return null;
    return this.#sessions.isTls13(this.#session) ? "TLSv1.3" : "TLSv1.2";
  }

  /** Returns the client's certificate in DER, if it has presented a trusted one. */
  getClientCertificate(): Uint8Array | undefined {
    const der = this.destroyed ? NOTHING : this.#sessions.clientCertificate(this.#session);
    return der.length === 0 ? undefined : der;
  }

  /** Decrypts octets from the socket. The caller passes the result to `proceed`. */
  open(wire: Uint8Array): Uint8Array {
    return this.#sessions.open(this.#session, wire);
  }

  /** Passes plain text on to the reader, and sends what the session has to send. */
  proceed(plain: Uint8Array): void {
    if (this.destroyed) return;
    if (plain.length > 0 && !this.#hasEnded) this.#wantsMore = this.push(plain);
    this.flush();
  }

  /**
   * Sends what the session has to send of its own, such as handshake messages and HTTP/2 frames.
   * Sealing no plain text returns just that.
   */
  flush(): void {
    if (this.destroyed) return;
    this.send(this.#sessions.seal(this.#session, NOTHING));
    if (this.#sessions.hasEnded(this.#session)) this.#endInput();
  }

  /** Writes octets that are encrypted already. The event `sent` follows when the socket has taken them. */
  send(wire: Uint8Array): void {
    if (wire.length > 0) {
      this.#queued += wire.length;
      this.#socket.write(wire, () => {
        this.#queued -= wire.length;
        this.#applyBackpressure();
        this.emit("sent");
      });
    }
    this.#applyBackpressure();
  }

  /** Returns the next HTTP/2 request, or null if none is waiting. */
  takeRequest(): Http2Request | null {
    return this.destroyed ? null : this.#sessions.takeRequest(this.#session);
  }

  /** The id of the HTTP/2 request that was taken last. */
  lastTaken(): number {
    return this.#sessions.lastTaken(this.#session);
  }

  /**
   * Queues an HTTP/2 response, which the next `flush` sends. In `fields` the names and values of
   * the headers alternate.
   */
  respond(id: number, fields: readonly string[], body: Uint8Array): void {
    if (!this.destroyed) this.#sessions.respond(this.#session, id, body, ...fields);
  }

  /** Refuses further HTTP/2 requests. The input ends after the responses to those so far. */
  refuseMore(): void {
    if (!this.destroyed) this.#sessions.refuseMore(this.#session);
    this.flush();
  }

  override _read(): void {
    this.#wantsMore = true;
    this.#applyBackpressure();
  }

  /** Also handles single writes. The head and the body of a response are sent in one TLS record. */
  override _writev(writes: { chunk: Uint8Array }[], done: Done): void {
    const plain = Buffer.concat(writes.map(({ chunk }) => chunk));
    this.#socket.write(this.#sessions.seal(this.#session, plain), done);
  }

  override _final(done: Done): void {
    this.#socket.end(this.#sessions.shutDown(this.#session), done);
  }

  override _destroy(error: Error | null, done: Done): void {
    this.#sessions.release(this.#session);
    this.#socket.destroy();
    done(error);
  }

  #applyBackpressure(): void {
    if (this.#wantsMore && this.#queued < this.#queuedOctetsMax) this.#socket.resume();
    else this.#socket.pause();
  }

  #endInput(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.push(null);
    // Like a socket, emit "end" even if nothing reads.
    this.read(0);
  }
}

/** The certificate of a client in DER, if `node.tls.clientCa` vouches for it. */
export function readClientCertificate(stream: Duplex): Uint8Array | undefined {
  if (stream instanceof SessionStream) return stream.getClientCertificate();

  // Only a tls.Server sets `authorized`, so the verdict is read where that server reads it.
  const secure = stream as Partial<TLSSocket> & { ssl?: { verifyError(): Error | null } | null };
  const certificate = secure.getPeerX509Certificate?.();
  return certificate !== undefined && secure.ssl?.verifyError() === null
    ? certificate.raw
    : undefined;
}
