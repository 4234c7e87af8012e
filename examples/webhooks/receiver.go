// Receives messages of a shovel: SECRET=whsec_... go run receiver.go
// While a secret is renewed, SECRET has the old and the new one, with a space between them.
package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"
)

func isSigned(key []byte, headers http.Header, body []byte) bool {
	id, seconds := headers.Get("webhook-id"), headers.Get("webhook-timestamp")
	signature := hmac.New(sha256.New, key)
	fmt.Fprintf(signature, "%s.%s.%s", id, seconds, body)
	expected := "v1," + base64.StdEncoding.EncodeToString(signature.Sum(nil))
	sent, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil || time.Since(time.Unix(sent, 0)).Abs() > 5*time.Minute {
		return false
	}
	for one := range strings.FieldsSeq(headers.Get("webhook-signature")) {
		if hmac.Equal([]byte(one), []byte(expected)) {
			return true
		}
	}
	return false
}

func main() {
	var keys [][]byte
	for secret := range strings.FieldsSeq(os.Getenv("SECRET")) {
		key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret, "whsec_"))
		if err != nil {
			log.Fatal(err)
		}
		keys = append(keys, key)
	}
	port := os.Getenv("PORT")
	if port == "" {
		port = "8080"
	}
	http.HandleFunc("/", func(response http.ResponseWriter, request *http.Request) {
		body, err := io.ReadAll(request.Body)
		signed := false
		for _, key := range keys {
			signed = signed || isSigned(key, request.Header, body)
		}
		if err != nil || !signed {
			response.WriteHeader(http.StatusUnauthorized)
			return
		}
		fmt.Printf("%s: %s\n", request.Header.Get("webhook-id"), body)
		response.WriteHeader(http.StatusNoContent)
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+port, nil))
}
