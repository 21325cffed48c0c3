// SPDX-License-Identifier: Apache-2.0
#include "src/stream/tls.hh"

#include <algorithm>
#include <cstring>
#include <string_view>

#include "src/host_library.hh"

namespace azimuth {

namespace {

// Declarations from OpenSSL's headers, which are the same in every version 3.x. The types are
// opaque.
struct Context;
struct Bio;
struct BioMethod;
struct Certificate;
struct Key;
struct Store;

using AskPassword = int(char*, int, int, void*);
using SelectProtocol = int(Ssl*, const uint8_t**, uint8_t*, const uint8_t*, unsigned, void*);

struct OpenSsl : HostLibrary {
  unsigned (*version_major)() = find("OPENSSL_version_major");
  void (*clear_errors)() = find("ERR_clear_error");

  BioMethod* (*method_new)(int, const char*) = find("BIO_meth_new");
  int (*method_set_read)(BioMethod*, int (*)(Bio*, char*, int)) = find("BIO_meth_set_read");
  int (*method_set_write)(BioMethod*, int (*)(Bio*, const char*, int)) = find("BIO_meth_set_write");
  int (*method_set_ctrl)(BioMethod*, long (*)(Bio*, int, long, void*)) = find("BIO_meth_set_ctrl");
  void (*method_free)(BioMethod*) = find("BIO_meth_free");
  Bio* (*bio_new)(const BioMethod*) = find("BIO_new");
  Bio* (*bio_of_memory)(const void*, int) = find("BIO_new_mem_buf");
  void (*bio_set_data)(Bio*, void*) = find("BIO_set_data");
  void* (*bio_data)(Bio*) = find("BIO_get_data");
  void (*bio_set_init)(Bio*, int) = find("BIO_set_init");
  void (*bio_set_flags)(Bio*, int) = find("BIO_set_flags");
  int (*bio_free)(Bio*) = find("BIO_free");

  Certificate* (*read_first)(Bio*, void*, AskPassword*, void*) = find("PEM_read_bio_X509_AUX");
  Certificate* (*read_further)(Bio*, void*, AskPassword*, void*) = find("PEM_read_bio_X509");
  void (*certificate_free)(Certificate*) = find("X509_free");
  int (*encode)(const Certificate*, uint8_t**) = find("i2d_X509");
  int (*store_add)(Store*, Certificate*) = find("X509_STORE_add_cert");
  Key* (*read_key)(Bio*, void*, AskPassword*, void*) = find("PEM_read_bio_PrivateKey");
  void (*key_free)(Key*) = find("EVP_PKEY_free");

  const void* (*server_method)() = find("TLS_server_method");
  Context* (*context_new)(const void*) = find("SSL_CTX_new");
  long (*control)(Context*, int, long, void*) = find("SSL_CTX_ctrl");
  uint64_t (*set_options)(Context*, uint64_t) = find("SSL_CTX_set_options");
  int (*set_suites)(Context*, const char*) = find("SSL_CTX_set_ciphersuites");
  int (*set_ciphers)(Context*, const char*) = find("SSL_CTX_set_cipher_list");
  int (*use_certificate)(Context*, Certificate*) = find("SSL_CTX_use_certificate");
  int (*use_key)(Context*, Key*) = find("SSL_CTX_use_PrivateKey");
  Store* (*store_of)(const Context*) = find("SSL_CTX_get_cert_store");
  int (*name_authority)(Context*, Certificate*) = find("SSL_CTX_add_client_CA");
  int (*set_scope)(Context*, const char*, unsigned) = find("SSL_CTX_set_session_id_context");
  void (*on_alpn)(Context*, SelectProtocol*, void*) = find("SSL_CTX_set_alpn_select_cb");
  void (*on_info)(Context*, void (*)(const Ssl*, int, int)) = find("SSL_CTX_set_info_callback");
  void (*context_free)(Context*) = find("SSL_CTX_free");

  Ssl* (*ssl_new)(Context*) = find("SSL_new");
  void (*set_bio)(Ssl*, Bio*, Bio*) = find("SSL_set_bio");
  Bio* (*bio_of)(const Ssl*) = find("SSL_get_rbio");
  void (*set_verify)(Ssl*, int, int (*)(int, void*)) = find("SSL_set_verify");
  long (*verify_result)(const Ssl*) = find("SSL_get_verify_result");
  Certificate* (*peer_certificate)(const Ssl*) = find("SSL_get0_peer_certificate");
  int (*accept)(Ssl*) = find("SSL_accept");
  int (*is_established)(const Ssl*) = find("SSL_is_init_finished");
  int (*select_protocol)(const uint8_t**, uint8_t*, const char*, unsigned, const uint8_t*,
                         unsigned) = find("SSL_select_next_proto");
  void (*selected_protocol)(const Ssl*, const char**, unsigned*) = find("SSL_get0_alpn_selected");
  int (*version)(const Ssl*) = find("SSL_version");
  int (*read)(Ssl*, void*, int) = find("SSL_read");
  int (*write)(Ssl*, const void*, int) = find("SSL_write");
  int (*error_of)(const Ssl*, int) = find("SSL_get_error");
  int (*shutdown)(Ssl*) = find("SSL_shutdown");
  void (*ssl_free)(Ssl*) = find("SSL_free");
};

// BIO_TYPE_SOURCE_SINK. A BIO is OpenSSL's interface to input and output.
constexpr int bio_source_and_sink = 0x0400;
// BIO_FLAGS_READ and BIO_FLAGS_SHOULD_RETRY.
constexpr int bio_retry_read = 0x01 | 0x08;
constexpr int bio_control_flush = 11;
// Commands of SSL_CTX_ctrl.
constexpr int control_mode = 33;
constexpr int control_session_cache = 44;
constexpr int control_ticket_keys = 59;
constexpr int control_add_chain = 89;
constexpr int control_min_version = 123;
constexpr long mode_release_buffers = 0x10;
constexpr uint64_t option_client_renegotiation = uint64_t{1} << 8;
constexpr uint64_t option_server_preference = uint64_t{1} << 22;
constexpr int info_handshake_start = 0x10;
// SSL_ERROR_ZERO_RETURN: the client has sent its closing alert.
constexpr int error_closed = 6;
constexpr int alpn_negotiated = 1;
constexpr int extension_ok = 0;
constexpr int extension_fatal = 2;
constexpr int verify_peer = 1;
constexpr long verified = 0;
constexpr int tls12 = 0x0303;
constexpr int tls13 = 0x0304;

// The initial handshake, plus the renegotiations that Node.js allows a TLS 1.2 client.
constexpr uint32_t handshakes_max = 4;
// The most octets of answers that may wait for the end of a renegotiation.
constexpr size_t unsealed_max = 1024 * 1024;

const OpenSsl& openssl() noexcept {
  static const OpenSsl functions;
  return functions;
}

// Without this callback, OpenSSL would prompt for a password on the terminal.
int no_password(char*, int, int, void*) { return 0; }

// Uses the first certificate of `pem` as the server's own, and the others as its intermediates.
bool use_chain(Context* context, Bytes pem) noexcept {
  const OpenSsl& o = openssl();
  Bio* source = o.bio_of_memory(pem.data(), static_cast<int>(pem.size()));
  if (source == nullptr) return false;

  Certificate* certificate = o.read_first(source, nullptr, no_password, nullptr);
  bool is_used = certificate != nullptr && o.use_certificate(context, certificate) == 1;
  o.certificate_free(certificate);
  while (is_used &&
         (certificate = o.read_further(source, nullptr, no_password, nullptr)) != nullptr) {
    // With 1, OpenSSL takes its own reference to the certificate.
    is_used = o.control(context, control_add_chain, 1, certificate) == 1;
    o.certificate_free(certificate);
  }

  o.bio_free(source);
  return is_used;
}

bool use_key(Context* context, Bytes pem) noexcept {
  const OpenSsl& o = openssl();
  Bio* source = o.bio_of_memory(pem.data(), static_cast<int>(pem.size()));
  if (source == nullptr) return false;

  Key* key = o.read_key(source, nullptr, no_password, nullptr);
  const bool is_used = key != nullptr && o.use_key(context, key) == 1;
  o.key_free(key);
  o.bio_free(source);
  return is_used;
}

// Trusts each certificate of `pem` as an issuer of client certificates, and names it to clients.
bool trust_clients(Context* context, Bytes pem) noexcept {
  const OpenSsl& o = openssl();
  Bio* source = o.bio_of_memory(pem.data(), static_cast<int>(pem.size()));
  if (source == nullptr) return false;

  // Without a session id context, OpenSSL fails every resumption when client certificates are
  // requested.
  const std::string_view scope = "azimuth";
  bool is_used = o.set_scope(context, scope.data(), static_cast<unsigned>(scope.size())) == 1;
  Certificate* certificate = nullptr;
  while (is_used &&
         (certificate = o.read_first(source, nullptr, no_password, nullptr)) != nullptr) {
    is_used = o.store_add(o.store_of(context), certificate) == 1 &&
              o.name_authority(context, certificate) == 1;
    o.certificate_free(certificate);
  }

  o.bio_free(source);
  return is_used;
}

// A client with an untrusted certificate may still send queries. OpenSSL keeps the verdict.
int continue_handshake(int, void*) { return 1; }

}  // namespace

struct TlsServer {
  Context* context = openssl().context_new(openssl().server_method());
  // Connects OpenSSL with the input and output of a session.
  BioMethod* method = openssl().method_new(bio_source_and_sink, "session");
  std::string https_path;
  bool asks_clients = false;
  // The last encrypted output of any session. It is shared, so that an idle session keeps no
  // buffer.
  std::vector<uint8_t> sealed;

  ~TlsServer() {
    openssl().context_free(context);
    openssl().method_free(method);
  }
};

// The callbacks of OpenSSL. They read and write a session's buffers instead of a socket.
struct TlsCallbacks {
  static TlsSession& of(Bio* bio) { return *static_cast<TlsSession*>(openssl().bio_data(bio)); }

  // Gives OpenSSL the received octets. If none are left, the session is "starved", and OpenSSL is
  // to try again later.
  static int read(Bio* bio, char* octets, int room) {
    TlsSession& session = of(bio);
    const size_t size = std::min(session.input_.size(), static_cast<size_t>(room));
    if (size == 0) {
      session.is_starved_ = true;
      openssl().bio_set_flags(bio, bio_retry_read);
      return -1;
    }

    std::memcpy(octets, session.input_.data(), size);
    session.input_ = session.input_.subspan(size);
    return static_cast<int>(size);
  }

  static int write(Bio* bio, const char* octets, int size) {
    const auto* first = reinterpret_cast<const uint8_t*>(octets);
    of(bio).output_.insert(of(bio).output_.end(), first, first + size);
    return size;
  }

  // A flush succeeds, and no other command is supported.
  static long control(Bio*, int command, long, void*) { return command == bio_control_flush; }

  // Selects the protocol by ALPN. A client that offers only others is refused (RFC 7301 §3.2).
  static int select(Ssl* ssl, const uint8_t** chosen, uint8_t* size, const uint8_t* offered,
                    unsigned offered_size, void*) {
    // Each name follows its length, which is written in octal.
    const std::string_view supported =
        of(openssl().bio_of(ssl)).is_https_ ? "\2h2\10http/1.1" : "\3dot";
    const int result =
        openssl().select_protocol(chosen, size, supported.data(),
                                  static_cast<unsigned>(supported.size()), offered, offered_size);
    return result == alpn_negotiated ? extension_ok : extension_fatal;
  }

  // Counts handshakes, and fails the session after too many renegotiations.
  static void note(const Ssl* ssl, int what, int) {
    if ((what & info_handshake_start) == 0) return;
    TlsSession& session = of(openssl().bio_of(ssl));
    if (++session.handshakes_ <= handshakes_max) return;
    session.has_failed_ = true;
    session.input_ = {};
  }
};

std::shared_ptr<TlsServer> load_tls(const TlsOptions& options) {
  const OpenSsl& o = openssl();
  if (!o.is_whole || o.version_major() != 3) return nullptr;

  auto server = std::make_shared<TlsServer>();
  Context* context = server->context;
  const bool is_usable =
      context != nullptr && server->method != nullptr &&
      o.control(context, control_min_version, tls12, nullptr) == 1 &&
      o.set_suites(context, options.suites.c_str()) == 1 &&
      o.set_ciphers(context, options.ciphers.c_str()) == 1 &&
      o.control(context, control_ticket_keys, static_cast<long>(options.ticket_keys.size()),
                const_cast<uint8_t*>(options.ticket_keys.data())) == 1 &&
      use_chain(context, options.chain) && use_key(context, options.key) &&
      (options.client_ca.empty() || trust_clients(context, options.client_ca));
  // Reading to the end of the chain leaves an error too, which Node.js would mistake for its own.
  o.clear_errors();
  if (!is_usable) return nullptr;

  server->https_path = options.https_path;
  server->asks_clients = !options.client_ca.empty();
  o.method_set_read(server->method, TlsCallbacks::read);
  o.method_set_write(server->method, TlsCallbacks::write);
  o.method_set_ctrl(server->method, TlsCallbacks::control);

  o.set_options(context, option_server_preference | option_client_renegotiation);
  o.control(context, control_mode, mode_release_buffers, nullptr);
  // Disables the session cache. Sessions resume by tickets, which need no memory here.
  o.control(context, control_session_cache, 0, nullptr);
  o.on_alpn(context, TlsCallbacks::select, nullptr);
  o.on_info(context, TlsCallbacks::note);
  return server;
}

TlsSession::TlsSession(std::shared_ptr<TlsServer> server, bool is_https)
    : server_(std::move(server)), is_https_(is_https) {
  const OpenSsl& o = openssl();
  ssl_ = o.ssl_new(server_->context);
  Bio* bio = ssl_ == nullptr ? nullptr : o.bio_new(server_->method);
  has_failed_ = bio == nullptr;
  if (has_failed_) return;

  o.bio_set_data(bio, this);
  o.bio_set_init(bio, 1);
  o.set_bio(ssl_, bio, bio);
  // HTTPS carries no transfers, and a browser would ask its user to choose a certificate.
  if (server_->asks_clients && !is_https) o.set_verify(ssl_, verify_peer, continue_handshake);
}

TlsSession::~TlsSession() { openssl().ssl_free(ssl_); }

// Decrypts `wire` into `plain` and returns the size, completing the handshake first. With HTTP/2
// the plain text goes to `http2_`, and the result is 0.
uint32_t TlsSession::open(Bytes wire, std::span<uint8_t> plain) noexcept {
  const OpenSsl& o = openssl();
  input_ = wire;
  is_starved_ = false;
  size_t size = 0;

  // OpenSSL does not read ahead, so nothing is left in it when the input is used up.
  while (!input_.empty() && !is_closed_ && !has_failed_) {
    const bool is_handshake = protocol_ == Protocol::Handshake;
    const int room = static_cast<int>(plain.size() - size);
    const int result = is_handshake ? o.accept(ssl_) : o.read(ssl_, plain.data() + size, room);
    if (result <= 0) {
      end_unless_starved(result);
    } else if (is_handshake) {
      begin_protocol();
    } else {
      size += static_cast<size_t>(result);
    }
  }

  input_ = {};
  if (!http2_) return static_cast<uint32_t>(size);
  http2_->receive(plain.first(size));
  return 0;
}

// After the handshake, sets the protocol: HTTP/2 if ALPN chose it, else HTTP/1.1 for HTTPS, else
// DNS frames.
void TlsSession::begin_protocol() noexcept {
  const char* name = nullptr;
  unsigned size = 0;
  openssl().selected_protocol(ssl_, &name, &size);
  protocol_ = is_https_ ? Protocol::Http1 : Protocol::Frames;

  if (std::string_view(name, size) != "h2") return;
  protocol_ = Protocol::Http2;
  http2_.emplace(server_->https_path);
}

// Handles a failed OpenSSL call. It ends the session, unless OpenSSL merely needs more input.
void TlsSession::end_unless_starved(int result) noexcept {
  if (is_starved_) return;
  // Sets one of two flags: `is_closed_` after the client's closing alert, else `has_failed_`.
  (openssl().error_of(ssl_, result) == error_closed ? is_closed_ : has_failed_) = true;
  openssl().clear_errors();
}

// Encrypts `plain`, and returns all output that is ready for the socket.
Bytes TlsSession::seal(Bytes plain) noexcept {
  unsealed_.insert(unsealed_.end(), plain.begin(), plain.end());
  encrypt();
  return take_output();
}

void TlsSession::encrypt() noexcept {
  const OpenSsl& o = openssl();
  // During a handshake the plain text waits in `unsealed_`, up to a limit.
  if (!has_failed_ && o.is_established(ssl_) == 0) {
    has_failed_ = unsealed_.size() > unsealed_max;
    return;
  }

  // Each response ends a record: dnsperf 2.10 takes only one answer from a record.
  while (http2_ && http2_->send(unsealed_)) write_unsealed();
  write_unsealed();
  // Frees the buffer, so that an idle session keeps none.
  unsealed_ = std::vector<uint8_t>();
}

void TlsSession::write_unsealed() noexcept {
  const auto size = static_cast<int>(unsealed_.size());
  if (!has_failed_ && size != 0 && openssl().write(ssl_, unsealed_.data(), size) <= 0) {
    has_failed_ = true;
    openssl().clear_errors();
  }
  unsealed_.clear();
}

Bytes TlsSession::shut_down() noexcept {
  encrypt();
  if (http2_) {
    http2_->go_away();
    encrypt();
  }

  if (!has_failed_ && openssl().is_established(ssl_) != 0 && openssl().shutdown(ssl_) < 0) {
    openssl().clear_errors();
  }
  // Nothing may follow the closing alert.
  has_failed_ = true;
  return take_output();
}

Bytes TlsSession::take_output() noexcept {
  server_->sealed = std::move(output_);
  output_.clear();
  return server_->sealed;
}

bool TlsSession::has_ended() const noexcept {
  return is_closed_ || has_failed_ || (http2_ && http2_->has_ended());
}

bool TlsSession::is_tls13() const noexcept {
  return ssl_ != nullptr && openssl().version(ssl_) == tls13;
}

std::vector<uint8_t> TlsSession::client_certificate() const {
  const OpenSsl& o = openssl();
  const Certificate* certificate = ssl_ == nullptr ? nullptr : o.peer_certificate(ssl_);
  if (certificate == nullptr || o.verify_result(ssl_) != verified) return {};

  // The first call of `encode` only returns the size.
  std::vector<uint8_t> der(static_cast<size_t>(std::max(0, o.encode(certificate, nullptr))));
  uint8_t* end = der.data();
  if (!der.empty()) o.encode(certificate, &end);
  return der;
}

}  // namespace azimuth
