// SPDX-License-Identifier: Apache-2.0
/**
 * TSIG (RFC 8945): messages and streams of messages signed with a shared secret.
 *
 * It works on the raw octets and not on a parsed message, because the MAC covers the message as it
 * was sent, with its compression and case. The record is found by a walk over the sections and cut
 * off. Count and id are then corrected in a copy of the header. The hash function, the comparison
 * in constant time (src/runtime/net/tsig.ts) and the clock are arguments.
 *
 * Invariants
 *   G1  A MAC is compared before the time is checked, and in constant time (§5.2.3).
 *   G2  Senders without the key never get signed octets: BADKEY and BADSIG are unsigned (§5.3.2).
 *   G3  In a stream at most TSIG_UNSIGNED_MAX consecutive messages are unsigned, and the last
 *       message is signed (§5.3.1).
 */
import { sameOctets } from "../../base/common/octets.ts";
import { HEADER_SIZE } from "./message.ts";
import { get16 } from "./sink.ts";
import {
  appendTsigRecord,
  classifyMacLength,
  encodeTime48,
  encodeTsigTimers,
  encodeTsigVariables,
  findTsig,
  prefixMacLength,
  type SignedTsigFields,
  set16,
  TSIG_FUDGE_SECS,
  TSIG_UNSIGNED_MAX,
  type TsigAlgorithm,
  TsigError,
  type TsigKey,
  type TsigRecord,
  tsigName,
} from "./tsig-record.ts";

export {
  findTsig,
  type TsigAlgorithm,
  TsigError,
  type TsigKey,
  type TsigRecord,
  tsigAlgorithms,
  tsigSize,
} from "./tsig-record.ts";

/** An HMAC computation in progress. */
export interface Mac {
  update(octets: Uint8Array): unknown;
  digest(): Uint8Array;
}

/** The cryptographic functions, which the caller supplies. */
export interface TsigCrypto {
  begin(algorithm: TsigAlgorithm, secret: Uint8Array): Mac;
  /** In constant time; false for unequal lengths. */
  equal(a: Uint8Array, b: Uint8Array): boolean;
}

/**
 * The result of verifying a request. `none` means that it has no TSIG. `malformed` is answered with
 * FORMERR (§5.1, §5.2.2.1). `failed` is answered with NOTAUTH and `error` in the TSIG record, which
 * `signError` adds.
 */
export type TsigCheck =
  | { readonly status: "none" }
  | { readonly status: "malformed" }
  | { readonly status: "good"; readonly key: TsigKey; readonly record: TsigRecord }
  | {
      readonly status: "failed";
      readonly error: number;
      readonly record: TsigRecord;
      /** Null for BADKEY and BADSIG: the reply is unsigned (G2). */
      readonly key: TsigKey | null;
    };

/**
 * Verifies the TSIG of a request. `findKey` looks up a key by its name in lower case. With
 * `requiresFullMac` any truncated MAC is BADTRUNC, which is the local policy of §5.2.2.1.
 */
export function verifyRequest(
  octets: Uint8Array,
  findKey: (name: Uint8Array) => TsigKey | null,
  nowSecs: number,
  crypto: TsigCrypto,
  requiresFullMac = true,
): TsigCheck {
  const record = findTsig(octets);
  if (record === null) return { status: "none" };
  if (record === "malformed") return { status: "malformed" };

  const failed = (error: number, key: TsigKey | null = null): TsigCheck => ({
    status: "failed",
    error,
    record,
    key,
  });

  const key = findKey(record.keyName);
  if (key === null || !usesKeyAlgorithm(record, key)) return failed(TsigError.BADKEY);
  const macLength = classifyMacLength(record.mac, key.algorithm);
  if (macLength === "malformed") return { status: "malformed" };

  const mac = crypto.begin(key.algorithm, key.secret);
  putMessage(mac, octets, record);
  mac.update(encodeTsigVariables(record.keyName, key.algorithm, record));
  if (!sameMac(mac, record.mac, crypto)) return failed(TsigError.BADSIG);

  if (isOutsideFudge(record, nowSecs)) return failed(TsigError.BADTIME, key);
  if (macLength === "cut" && requiresFullMac) return failed(TsigError.BADTRUNC, key);
  return { status: "good", key, record };
}

function usesKeyAlgorithm(record: TsigRecord, key: TsigKey): boolean {
  return sameOctets(record.algorithmName, tsigName(key.algorithm));
}

/** Finishes `mac` and compares it with a received MAC, which may be truncated. */
function sameMac(mac: Mac, received: Uint8Array, crypto: TsigCrypto): boolean {
  return crypto.equal(mac.digest().subarray(0, received.length), received);
}

function isOutsideFudge({ timeSecs, fudgeSecs }: TsigRecord, nowSecs: number): boolean {
  return Math.abs(nowSecs - timeSecs) > fudgeSecs;
}

/**
 * Feeds the MAC with the message as it was before signing: without the TSIG record, and with its
 * original id (§4.3.2).
 */
function putMessage(mac: Mac, octets: Uint8Array, record: TsigRecord): void {
  // This copies even if `octets` is a Buffer, whose slice() would share memory.
  const header = new Uint8Array(octets.subarray(0, HEADER_SIZE));
  set16(header, 0, record.originalId);
  // ARCOUNT, at offset 10, no longer counts the TSIG record.
  set16(header, 10, get16(octets, 10) - 1);
  mac.update(header);
  mac.update(octets.subarray(HEADER_SIZE, record.at));
}

/** A signed message, and the MAC that a reply to it is chained to. */
export interface SignedMessage {
  readonly octets: Uint8Array;
  readonly mac: Uint8Array;
}

/** Signs a request (§5.1). */
export function signRequest(
  octets: Uint8Array,
  key: TsigKey,
  nowSecs: number,
  crypto: TsigCrypto,
): SignedMessage {
  return signWithAllVariables(octets, key, null, fieldsWithoutError(nowSecs), crypto);
}

function fieldsWithoutError(nowSecs: number): SignedTsigFields {
  return { timeSecs: nowSecs, fudgeSecs: TSIG_FUDGE_SECS, error: 0, other: new Uint8Array(0) };
}

/**
 * Signs a request, or the first message of a response. The MAC covers that of the request (null
 * when signing a request), the message, and all TSIG variables: key name, algorithm, times, error
 * and other data.
 */
function signWithAllVariables(
  octets: Uint8Array,
  key: TsigKey,
  requestMac: Uint8Array | null,
  signed: SignedTsigFields,
  crypto: TsigCrypto,
): SignedMessage {
  const running = crypto.begin(key.algorithm, key.secret);
  if (requestMac !== null) running.update(prefixMacLength(requestMac));
  running.update(octets);
  running.update(encodeTsigVariables(key.name, key.algorithm, signed));
  const mac = new Uint8Array(running.digest());
  return { octets: appendTsigRecord(octets, key.name, tsigName(key.algorithm), signed, mac), mac };
}

/** Signs the response to a request: one message, or a stream of them (§5.3, §5.3.1). */
export interface TsigSigner {
  /** The next message of the answer, signed. */
  sign(octets: Uint8Array, nowSecs: number): Uint8Array;
}

export function createSigner(key: TsigKey, requestMac: Uint8Array, crypto: TsigCrypto): TsigSigner {
  let previousMac: Uint8Array | null = null;
  const algorithm = tsigName(key.algorithm);
  return {
    sign(octets, nowSecs) {
      const signed = fieldsWithoutError(nowSecs);
      if (previousMac === null) {
        const first = signWithAllVariables(octets, key, requestMac, signed, crypto);
        previousMac = first.mac;
        return first.octets;
      }

      // A later message is chained to the previous MAC, and of the variables only the timers are
      // covered.
      const running = crypto.begin(key.algorithm, key.secret);
      running.update(prefixMacLength(previousMac));
      running.update(octets);
      running.update(encodeTsigTimers(signed));
      previousMac = new Uint8Array(running.digest());
      return appendTsigRecord(octets, key.name, algorithm, signed, previousMac);
    },
  };
}

/**
 * Adds the TSIG record to the reply to a request that failed verification. `octets` is the reply
 * with its RCODE set (NOTAUTH, §5.2). BADTIME and BADTRUNC are signed, since the client has proved
 * that it has the key. BADTIME carries the client's own time, so that the client can verify the
 * reply, and our time as other data (§5.2.3).
 */
export function signError(
  octets: Uint8Array,
  check: TsigCheck & { status: "failed" },
  nowSecs: number,
  crypto: TsigCrypto,
): Uint8Array {
  const { error, record, key } = check;
  const { timeSecs, fudgeSecs } = record;
  const other = error === TsigError.BADTIME ? encodeTime48(nowSecs) : new Uint8Array(0);
  const signed: SignedTsigFields =
    error === TsigError.BADTIME
      ? { timeSecs, fudgeSecs, error, other }
      : { ...fieldsWithoutError(nowSecs), error, other };

  if (key !== null) return signWithAllVariables(octets, key, record.mac, signed, crypto).octets;
  const emptyMac = new Uint8Array(0);
  return appendTsigRecord(octets, record.keyName, record.algorithmName, signed, emptyMac);
}

/** The result of verifying one message of a stream. */
export type StreamCheck =
  | { readonly good: true; readonly signed: boolean }
  /** `error` is a TSIG error code, or 0 if only `reason` explains the failure. */
  | { readonly good: false; readonly error: number; readonly reason: string };

/** Verifies the replies to a request that we signed. They must be passed in order of arrival. */
export interface StreamVerifier {
  check(octets: Uint8Array, nowSecs: number): StreamCheck;
  /** Whether the stream may end here: the last message was signed (G3). */
  mayEnd(): boolean;
}

export function createVerifier(
  key: TsigKey,
  requestMac: Uint8Array,
  crypto: TsigCrypto,
): StreamVerifier {
  // The MAC in progress. It covers the previous MAC, at first that of the request, and every
  // message since. So an unsigned message is verified by the next signed one.
  let running = crypto.begin(key.algorithm, key.secret);
  running.update(prefixMacLength(requestMac));
  let isFirst = true;
  let unsignedCount = 0;
  const failure = (reason: string, error = 0): StreamCheck => ({ good: false, error, reason });

  return {
    mayEnd: () => !isFirst && unsignedCount === 0,
    check(octets, nowSecs) {
      const record = findTsig(octets);
      if (record === "malformed") return failure("the TSIG record is malformed");
      if (record === null) {
        unsignedCount += 1;
        if (isFirst) return failure("the first message is not signed");
        if (unsignedCount > TSIG_UNSIGNED_MAX) return failure("too many messages are not signed");
        running.update(octets);
        return { good: true, signed: false };
      }

      // An error without a MAC proves nothing, but the operator should see it (§5.4.1).
      if (record.mac.length === 0)
        return failure("the server returned an unsigned error", record.error);
      const isSameKey = sameOctets(record.keyName, key.name) && usesKeyAlgorithm(record, key);
      if (!isSameKey) return failure("the message is signed with another key");
      if (classifyMacLength(record.mac, key.algorithm) !== "whole")
        return failure("the MAC is truncated");

      putMessage(running, octets, record);
      if (isFirst) running.update(encodeTsigVariables(record.keyName, key.algorithm, record));
      else running.update(encodeTsigTimers(record));
      if (!sameMac(running, record.mac, crypto)) return failure("the MAC is wrong");
      if (record.error !== 0) return failure("the server rejected our signature", record.error);
      if (isOutsideFudge(record, nowSecs))
        return failure(
          "the time of the signature is too far from ours; check both clocks",
          TsigError.BADTIME,
        );

      running = crypto.begin(key.algorithm, key.secret);
      running.update(prefixMacLength(record.mac));
      isFirst = false;
      unsignedCount = 0;
      return { good: true, signed: true };
    },
  };
}
