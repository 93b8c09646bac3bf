package dbfile

import "hash/crc32"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// crc is a running CRC-32C of key-value pairs. Consecutive ranges of pairs can be summed in parallel, and then combined
// with join.
type crc struct {
	sum  uint32
	size int64 // number of bytes summed
}

func (c *crc) add(key, value []byte) {
	c.sum = crc32.Update(crc32.Update(c.sum, castagnoli, key), castagnoli, value)
	c.size += int64(len(key) + len(value))
}

// join extends c as if the data summed by next had been added to c.
//
// A CRC is a polynomial. Each appended byte multiplies it by x^8.
func (c *crc) join(next crc) {
	factor := uint32(1 << (31 - 8)) // the polynomial x^8
	for n := next.size; n > 0; n /= 2 {
		if n%2 != 0 {
			c.sum = multiply(c.sum, factor)
		}
		factor = multiply(factor, factor)
	}

	c.sum ^= next.sum
	c.size += next.size
}

// multiply returns the product of two polynomials modulo the CRC-32C polynomial. The highest bit is the coefficient of x^0.
func multiply(a, b uint32) uint32 {
	var product uint32
	for ; a != 0; a <<= 1 {
		if a>>31 != 0 {
			product ^= b
		}
		b = b>>1 ^ b&1*crc32.Castagnoli
	}
	return product
}
