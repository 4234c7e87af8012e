package main

import "log"

// work is a placeholder for the work of your application.
func work(body []byte) error {
	log.Printf("job %s", body)
	return nil
}
