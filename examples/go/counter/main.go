// Increments a counter in PostgreSQL. The fence rejects the write of a holder that was paused.
// DATABASE_URL names the database, and examples/counter.sql has its schema.
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/lib/pq"
	"tenure"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: counter HOLDER")
	}
	ctx := context.Background()
	client, err := tenure.Connect(ctx, tenure.Config{Holder: os.Args[1]})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	db, err := sql.Open("postgres", os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	for {
		err := client.Do(ctx, "counter", func(_ context.Context, lease *tenure.Lease) error {
			return increment(db, lease)
		}, tenure.WithTTL(5*time.Second))
		var sqlErr *pq.Error
		if errors.As(err, &sqlErr) && sqlErr.Code == "TN001" || errors.Is(err, tenure.ErrLost) {
			fmt.Println(err)
		} else if err != nil {
			log.Fatal(err)
		}
	}
}

// increment ignores the lease's context, to show that the fence alone protects the counter.
func increment(db *sql.DB, lease *tenure.Lease) error {
	var value int64
	if err := db.QueryRow("SELECT read_counter($1)", lease.Token()).Scan(&value); err != nil {
		return err
	}
	fmt.Printf("%s read %d with token %d\n", lease.Holder(), value, lease.Token())
	time.Sleep(500 * time.Millisecond) // A slow computation. The lease can end meanwhile.
	if _, err := db.Exec("SELECT write_counter($1, $2)", lease.Token(), value+1); err != nil {
		return err
	}
	fmt.Printf("%s wrote %d with token %d\n", lease.Holder(), value+1, lease.Token())
	return nil
}
