// Package kafkatest tests the Kafka sink against brokers that only package processes can run: with
// TLS and SASL, and with a disk that gets full. It also tests the example consumer with the sink's
// output. There is nothing to import.
//
//zankv:test release norace
package kafkatest
