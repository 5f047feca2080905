// Command gcs-emulator serves the bucket "backups" on loopback with fake-gcs-server, for a test.
//
// fake-gcs-server implements only part of the XML API, and no authentication. This program adds
// what a backup needs: a check of the bearer token, conditional uploads and start-after.
//
// It writes the key file of a service account to its first argument, and a key that it refuses
// to the second. The third is the address to listen on.
package main

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"encoding/xml"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/fsouza/fake-gcs-server/fakestorage"
)

const bucket = "backups"

func main() {
	key, address := writeKeyFile(os.Args[1]), os.Args[3]
	writeKeyFile(os.Args[2])
	server := must(fakestorage.NewServerWithOptions(fakestorage.Options{NoListener: true, PublicHost: address}))
	server.CreateBucketWithOpts(fakestorage.CreateBucketOpts{Name: bucket})
	emulator := server.HTTPHandler()
	log.Fatal(http.ListenAndServe(address, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !isSignedBy(key, r.Header.Get("Authorization")):
			http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
		case r.Method == http.MethodPut:
			upload(emulator, w, r)
		case r.URL.Query().Has("start-after"):
			listAfter(emulator, w, r)
		default:
			emulator.ServeHTTP(w, r)
		}
	})))
}

func writeKeyFile(path string) *rsa.PublicKey {
	key := must(rsa.GenerateKey(rand.Reader, 2048))
	block := pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))}
	file := must(json.MarshalIndent(map[string]string{
		"type":           "service_account",
		"private_key_id": "1",
		"private_key":    string(pem.EncodeToMemory(&block)),
		"client_email":   "backups@project.example",
	}, "", "  "))
	if err := os.WriteFile(path, file, 0o600); err != nil {
		log.Fatal(err)
	}
	return &key.PublicKey
}

// isSignedBy checks the signature of a self-signed JSON Web Token.
func isSignedBy(key *rsa.PublicKey, authorization string) bool {
	parts := strings.Split(strings.TrimPrefix(authorization, "Bearer "), ".")
	if len(parts) != 3 {
		return false
	}
	digest := sha256.Sum256([]byte(parts[0] + "." + parts[1]))
	signature, err := base64.RawURLEncoding.DecodeString(parts[2])
	return err == nil && rsa.VerifyPKCS1v15(key, crypto.SHA256, digest[:], signature) == nil
}

// upload turns the request into one of the JSON API, where the emulator checks preconditions.
func upload(emulator http.Handler, w http.ResponseWriter, r *http.Request) {
	query := url.Values{
		"uploadType":        {"media"},
		"name":              {strings.TrimPrefix(r.URL.Path, "/"+bucket+"/")},
		"ifGenerationMatch": {r.Header.Get("X-Goog-If-Generation-Match")},
	}
	target := "http://" + r.Host + "/upload/storage/v1/b/" + bucket + "/o?" + query.Encode()
	response := httptest.NewRecorder()
	emulator.ServeHTTP(response, httptest.NewRequest(http.MethodPost, target, r.Body))
	var object struct{ Etag, Generation string }
	if json.Unmarshal(response.Body.Bytes(), &object) == nil {
		w.Header().Set("ETag", object.Etag)
		w.Header().Set("X-Goog-Generation", object.Generation)
	}
	w.WriteHeader(response.Code)
}

func listAfter(emulator http.Handler, w http.ResponseWriter, r *http.Request) {
	response := httptest.NewRecorder()
	emulator.ServeHTTP(response, r)
	var list fakestorage.ListBucketResult
	if err := xml.Unmarshal(response.Body.Bytes(), &list); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	list.Contents = slices.DeleteFunc(list.Contents, func(object fakestorage.Contents) bool {
		return object.Key <= r.URL.Query().Get("start-after")
	})
	if err := xml.NewEncoder(w).Encode(list); err != nil {
		log.Print(err)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
