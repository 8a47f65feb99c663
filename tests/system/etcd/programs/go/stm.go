package main

import (
	"context"
	"fmt"
	"log"
	"math/rand"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const accounts = 3

// transfer runs one software transaction for each line of input. The transaction moves a unit
// between two accounts, and increments a counter. It prints `counted N`, or `unknown` after an
// error. If any attempt reads accounts whose sum is not zero, it prints `torn`.
func transfer(client *clientv3.Client, name string) {
	account := func(number int) string { return fmt.Sprint(name, "/account/", number%accounts) }
	for input.Scan() {
		var count int
		apply := func(stm concurrency.STM) error {
			// Each read after the first is at the first one's revision, which may be in the past.
			sum := 0
			for number := range accounts {
				sum += read(stm, account(number))
			}
			if sum != 0 {
				fmt.Println("torn")
			}
			from := rand.Intn(accounts)
			add(stm, account(from), -1)
			add(stm, account(from+1), 1)
			count = add(stm, name+"/count", 1)
			return nil
		}
		attempt, cancel := context.WithTimeout(ctx, 30*time.Second)
		_, err := concurrency.NewSTM(client, apply, concurrency.WithAbortContext(attempt))
		cancel()
		if err != nil {
			log.Print(err)
			fmt.Println("unknown")
		} else {
			fmt.Println("counted", count)
		}
	}
}

func read(stm concurrency.STM, key string) int {
	if value := stm.Get(key); value != "" {
		return must(strconv.Atoi(value))
	}
	return 0
}

func add(stm concurrency.STM, key string, amount int) int {
	sum := read(stm, key) + amount
	stm.Put(key, strconv.Itoa(sum))
	return sum
}
