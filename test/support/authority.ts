// SPDX-License-Identifier: Apache-2.0
/** An authority for tests that signs certificates of clients, made by openssl. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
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

export interface Intermediate {
  /** PEM, without its root. */
  readonly certificate: string;
  /** PEM. */
  readonly root: string;
  /** A certificate for `name`, 127.0.0.1 and ::1. `usages` are extended key usages; "" for none. */
  issue(name: string, usages?: string): Pem;
}

/** An authority below a root. Those of one `folder` share the root. */
export function newIntermediate(
  folder: string,
  id = "intermediate",
  { days = 30, usages = "" } = {},
): Intermediate {
  const openssl = (words: string) =>
    execFileSync("openssl", words.split(" "), { stdio: "ignore", cwd: folder });
  const text = (file: string) => readFileSync(join(folder, file), "utf8");
  const newKey = (name: string) => `${P256.join(" ")} -nodes -keyout ${name}.key -subj /CN=${name}`;
  const sign = (name: string, issuer: string, days: number, extension: string, usages: string) => {
    writeFileSync(join(folder, "ext"), `${extension}\n${usages && `extendedKeyUsage=${usages}`}\n`);
    openssl(`req ${newKey(name)} -out asked`);
    const by = `-CA ${issuer}.crt -CAkey ${issuer}.key -CAcreateserial`;
    openssl(`x509 -req -in asked ${by} -days ${days} -extfile ext -out ${name}.crt`);
    return { certificate: text(`${name}.crt`), key: text(`${name}.key`) };
  };

  if (!existsSync(join(folder, "root.crt"))) openssl(`req -x509 ${newKey("root")} -out root.crt`);
  return {
    certificate: sign(id, "root", days, "basicConstraints=critical,CA:true", usages).certificate,
    root: text("root.crt"),
    issue: (name, usages = "") =>
      sign(name, id, 30, `subjectAltName=DNS:${name},IP:127.0.0.1,IP:::1`, usages),
  };
}
