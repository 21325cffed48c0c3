// SPDX-License-Identifier: Apache-2.0
//
// Checks a parsed request against the transport and the settings. It decides whether the options
// are valid, whether the request goes to the transfer thread (the verdict Slow), and whether a
// required cookie is missing. Twin of src/serving/answer/judge.ts.
#include "src/kernel/kernel.hh"

namespace azimuth {

namespace {

// Whether this is a zone transfer to serve. AXFR needs a stream, but IXFR may fit a datagram
// (RFC 1995 §4).
bool is_transfer(uint32_t type, bool udp) noexcept {
  return type == type_ixfr || (type == type_axfr && !udp);
}

bool has_cookies(const Kernel& k) noexcept { return k.settings.cookie_secret_count != 0; }

bool is_stream(Transport transport) noexcept {
  return transport == Transport::Tcp || transport == Transport::Tls;
}

}  // namespace

Verdict judge(const Kernel& k, const Question& q, Verdict verdict, Transport transport) noexcept {
  if (verdict != Verdict::Ok && verdict != Verdict::Probe) return verdict;

  if (q.options != 0) {
    if (is_stream(transport) && (q.options & bad_keepalive) != 0) return Verdict::Formerr;
    if ((q.options & bad_cookie) != 0 && has_cookies(k)) return Verdict::Formerr;
  }

  if (verdict == Verdict::Probe) return has_cookies(k) ? Verdict::Probe : Verdict::Formerr;
  const bool asks_expire = (q.options & has_expire) != 0 && q.type == type_soa;
  if (asks_expire && has(k.settings.flags, SettingsFlag::SlowExpire)) return Verdict::Slow;
  return is_transfer(q.type, transport == Transport::Udp) ? Verdict::Slow : Verdict::Ok;
}

// Whether the name begins with `u-`. Browsers query names such as `u-k3x9` below the agent domain
// to reveal their resolver. The slow path records and answers these queries.
inline bool is_browser_probe(const NameScratch& name) noexcept {
  return name.octets[1] == 'u' && name.octets[2] == '-';
}

Verdict begin_opt(Kernel& k, Verdict verdict) noexcept {
  const Question& q = *k.question;
  const auto transport = static_cast<Transport>(k.slot->transport);

  k.opt.cookie = false;
  k.opt.error = verdict == Verdict::Notimp ? ExtendedError::not_supported : ExtendedError::none;
  k.opt.zone = 0;
  k.opt.below_agent = true;
  k.opt.stream = is_stream(transport);
  k.opt.encrypted = transport == Transport::Tls || transport == Transport::Https;

  if (k.settings.agent_size > 1 && verdict == Verdict::Ok) {
    note_agent(k);
    if (k.opt.below_agent && is_browser_probe(*k.name)) return Verdict::Slow;
  }

  if ((q.options & has_cookie) == 0 || !has_cookies(k)) return verdict;
  if (check_cookie(k)) return verdict;
  // A query without a question asks only for a cookie. If it has a wrong server cookie, it gets
  // BADCOOKIE (RFC 7873 §5.4).
  if (verdict == Verdict::Probe) {
    return q.cookie_size > client_cookie_size ? Verdict::Badcookie : verdict;
  }

  // RFC 7873 §5.2.3: a stream proves the address as well as a cookie does.
  const bool demanded = has(k.settings.flags, SettingsFlag::DemandCookie);
  const bool is_bad = demanded && verdict == Verdict::Ok && transport == Transport::Udp;
  return is_bad ? Verdict::Badcookie : verdict;
}

}  // namespace azimuth
