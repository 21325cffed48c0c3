// SPDX-License-Identifier: Apache-2.0
/** An authority for tests that signs certificates of clients, made by openssl. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { P256, type Pem } from "./certificates.ts";

export interface Authority {
  /** PEM. */
  readonly certificate: string;
  /** Of a client or server `name`; negative days make one that has expired. `others`: more names. */
  issue(name: string, days?: number, others?: readonly string[]): Pem;
}

/** `folder` keeps its key. */
export function newAuthority(folder: string, name = "Test CA"): Authority {
  const openssl = (...args: readonly string[]) =>
    execFileSync("openssl", args, { stdio: "ignore", cwd: folder });
  const text = (file: string) => readFileSync(join(folder, file), "utf8");
  openssl(
    ...["req", "-x509", ...P256, "-nodes", "-keyout", "ca.key", "-out", "ca.crt", "-days", "30"],
    ...["-subj", `/CN=${name}`],
  );
  const certificate = text("ca.crt");
  return {
    certificate,
    issue(subject, days = 30, others = []) {
      const names = [subject, ...others].map((one) => `DNS:${one}`);
      writeFileSync(join(folder, "names"), `subjectAltName=${names},IP:127.0.0.1`);
      openssl(
        ...["req", ...P256, "-nodes", "-keyout", "one.key", "-out", "one.csr"],
        ...["-subj", `/CN=${subject}`],
      );
      openssl(
        ...["x509", "-req", "-in", "one.csr", "-CA", "ca.crt", "-CAkey", "ca.key"],
        ...["-CAcreateserial", "-days", String(days), "-extfile", "names", "-out", "one.crt"],
      );
      return { certificate: text("one.crt"), key: text("one.key") };
    },
  };
}
